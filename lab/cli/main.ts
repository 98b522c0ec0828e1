/** The lab's command line, which the Makefile calls. */

import { existsSync } from "node:fs";
import { errorMessage } from "../host/errorMessage.ts";
import { daemonReadyFile } from "../paths.ts";
import { formatShellExports, ensureLabEnvironment } from "./environment.ts";
import { logToStderr as log } from "../toolchain/progress.ts";
import { AlreadyReportedError } from "./errors.ts";

const [command = ""] = process.argv.slice(2);
/** The value of STACK; empty if the user did not set it. */
const requestedStack = process.env["STACK"] ?? "";
const stackName = requestedStack === "" ? "dev" : requestedStack;

/** Fails at once if no lab is running, so that the user does not wait for a toolchain build. */
async function requireLabEnvironment(): Promise<Record<string, string>> {
  if (!existsSync(daemonReadyFile)) throw new Error("no lab is running; `make up` starts one");
  return ensureLabEnvironment(stackName, log);
}

/** The handlers of the Makefile's targets. */
const commandHandlers: Record<string, () => Promise<void>> = {
  up: async () => {
    const { runMakeUp } = await import("./up.ts");
    await runMakeUp(stackName, log);
  },
  lab: async () => {
    const { runMakeLab } = await import("./up.ts");
    await runMakeLab(stackName, log);
  },
  down: async () => {
    const { runMakeDown } = await import("./down.ts");
    await runMakeDown(log);
  },
  env: async () => {
    const { ensureBundlesBuilt } = await import("../toolchain/agent.ts");
    // `make env` must work even if the agent does not build. The build error is already on stderr.
    await ensureBundlesBuilt().catch(() => undefined);
    process.stdout.write(`${formatShellExports(await ensureLabEnvironment(stackName, log))}\n`);
  },
  fault: async () => {
    const { runMakeFault, parseFaultRequest } = await import("./fault.ts");
    const request = parseFaultRequest(process.env);
    const program = process.env["PROGRAM"] || undefined;
    // Without KIND, `make fault` only lists the kinds, which needs no running lab.
    await runMakeFault(
      request.kind === undefined ? {} : await requireLabEnvironment(),
      { ...request, program, stack: requestedStack || undefined },
      log,
    );
  },
  clean: async () => {
    const { removeBuildCache } = await import("./clean.ts");
    removeBuildCache(log);
  },
};

function printError(error: unknown): void {
  log(`\n${command}: ${errorMessage(error)}`);
  if (error instanceof Error && error.cause instanceof Error)
    log(`because: ${error.cause.message}`);
}

const selectedHandler = commandHandlers[command];
if (selectedHandler === undefined) {
  log(`usage: main.ts ${Object.keys(commandHandlers).join(" | ")}`);
  process.exitCode = 2;
} else {
  try {
    await selectedHandler();
  } catch (error) {
    if (!(error instanceof AlreadyReportedError)) printError(error);
    process.exitCode = 1;
  }
}
