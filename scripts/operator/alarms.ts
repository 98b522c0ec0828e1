/** Entry point of the command `alarms`. */

import { alarms } from "../cli/commands/alarms.ts";
import { main } from "../cli/terminal/errors.ts";

await main("alarms", alarms);
