/** Entry point of the command `backup`. */

import { backup } from "../cli/commands/backup.ts";
import { main } from "../cli/terminal/errors.ts";

await main("backup", backup);
