/** Entry point of the command `restore`. */

import { restore } from "../cli/commands/restore.ts";
import { main } from "../cli/terminal/errors.ts";

await main("restore", restore);
