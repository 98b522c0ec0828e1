/** Entry point of the command `import-backup`. */

import { importBackup } from "../cli/commands/importBackup.ts";
import { main } from "../cli/terminal/errors.ts";

await main("import-backup", importBackup);
