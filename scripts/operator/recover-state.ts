/** Entry point of the command `recover-state`. */

import { recover } from "../cli/commands/recoverState.ts";
import { main } from "../cli/terminal/errors.ts";

await main("recover-state", recover);
