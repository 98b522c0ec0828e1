/** Entry point of the command `history`. */

import { history } from "../cli/commands/history.ts";
import { main } from "../cli/terminal/errors.ts";

await main("history", history);
