/** Entry point of the command `adopt-volumes`. */

import { adopt } from "../cli/commands/adoptVolumes.ts";
import { main } from "../cli/terminal/errors.ts";

await main("adopt-volumes", adopt);
