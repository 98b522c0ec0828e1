/** Entry point of the command `verify`. */

import { verify } from "../cli/commands/verify.ts";
import { main } from "../cli/terminal/errors.ts";

await main("verify", verify);
