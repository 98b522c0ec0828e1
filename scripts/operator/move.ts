/** Entry point of the command `move`. */

import { moveAll } from "../cli/commands/move.ts";
import { main } from "../cli/terminal/errors.ts";

await main("move", moveAll);
