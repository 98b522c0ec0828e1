/** Entry point of the command `watch`. */

import { watch } from "../cli/commands/watch.ts";
import { main } from "../cli/terminal/errors.ts";

await main("watch", watch);
