/** Entry point of the command `ssh`. */

import { ssh } from "../cli/commands/ssh.ts";
import { main } from "../cli/terminal/errors.ts";

await main("ssh", ssh);
