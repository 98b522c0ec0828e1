/** Entry point of the command `delete-kept`. */

import { run } from "../cli/commands/deleteKept.ts";
import { main } from "../cli/terminal/errors.ts";

await main("delete-kept", run);
