/** Entry point of the command `denied`. */

import { denied } from "../cli/commands/denied.ts";
import { main } from "../cli/terminal/errors.ts";

await main("denied", denied);
