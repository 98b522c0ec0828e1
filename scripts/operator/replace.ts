/** Entry point of the command `replace`. */

import { replace } from "../cli/commands/replace.ts";
import { main } from "../cli/terminal/errors.ts";

await main("replace", replace);
