/** `etcd-cluster`, the operator's command. The code of each command is loaded only when it runs, so that help comes at once. */

import { CommanderError } from "commander";
import { main } from "../cli/terminal/errors.ts";
import { exitCodes } from "../cli/terminal/output.ts";
import { createProgram } from "./program.ts";

await main("etcd-cluster", async () => {
  try {
    await createProgram().parseAsync();
    return Number(process.exitCode ?? exitCodes.ok);
  } catch (error) {
    // The parser has printed the help, or what is wrong.
    if (!(error instanceof CommanderError)) throw error;
    return error.exitCode === 0 ? exitCodes.ok : exitCodes.usage;
  }
});
