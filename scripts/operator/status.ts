/** Entry point of the command `status`. */

import { status } from "../cli/commands/status.ts";
import { main } from "../cli/terminal/errors.ts";

await main("status", status);
