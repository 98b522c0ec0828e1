/** Entry point of the command `logs`. */

import { logs } from "../cli/commands/logs.ts";
import { main } from "../cli/terminal/errors.ts";

await main("logs", logs);
