/** Runs the process's command line. Commands are imported lazily, so that `--help` is fast. */

import { CommanderError } from "commander";
import { exitCodes } from "../terminal/output.ts";
import { createCliProgram } from "./program.ts";

/** Returns the exit code. */
export async function runCommandLine(): Promise<number> {
  try {
    await createCliProgram().parseAsync();
    return Number(process.exitCode ?? exitCodes.ok);
  } catch (error) {
    if (!(error instanceof CommanderError)) {
      const { addStackFlagsToCommands } = await import("../stack/suggestedCommands.ts");
      // Assigning to `message` would throw for a DOMException, which has only a getter.
      if (error instanceof Error)
        Object.defineProperty(error, "message", { value: addStackFlagsToCommands(error.message) });
      throw error;
    }
    // Commander has already printed the help or the usage error.
    return error.exitCode === 0 ? exitCodes.ok : exitCodes.usage;
  }
}
