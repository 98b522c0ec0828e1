/** Entry point of the command `fence`. */

import { fence } from "../cli/commands/fence.ts";
import { main } from "../cli/terminal/errors.ts";

await main("fence", fence);
