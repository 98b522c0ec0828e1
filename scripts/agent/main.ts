/**
 * etcd-agent, the program that runs beside etcd on every member's machine. Every command but `boot`
 * and `request-restore` ends within its time limit, prints one line of JSON on stdout, and reports
 * progress on stderr. No command prints a secret.
 *
 * Each command's code is loaded only when needed, because `boot` runs for as long as the machine
 * does and has to stay small.
 */

import { setFlagsFromString } from "node:v8";

import { describeError, logLine } from "./adapters/os/log.ts";
import { paths } from "./adapters/os/paths.ts";
import { ChildExitCode, commandHandlers } from "./commands/handlers.ts";
import { formatAgentUsage, UsageError } from "./commands/options.ts";
import { applyReplayV8Flags } from "./adapters/os/heap.ts";
import { enableEventSpool } from "./adapters/machine/eventSpool.ts";
import { findAgentCommand } from "../../components/contract/api/agentApi.ts";
import { fullRootDiskMessage, isRootDiskFull } from "./adapters/os/rootDisk.ts";

async function runAgentCommand(
  name: string | undefined,
  args: readonly string[],
): Promise<unknown> {
  const spec = findAgentCommand(name ?? "");
  if (spec?.retriesS3) {
    (await import("./adapters/aws/clients.ts")).enableS3ThrottleRetries();
  }
  if (name === "view") {
    const { runViewerCommand } = await import("./commands/view.ts");
    return new ChildExitCode(runViewerCommand(args.join(" ")));
  }
  enableEventSpool();
  if (spec?.readsKeys) {
    applyReplayV8Flags();
  }
  if (name === "boot") {
    const [option, value = ""] = args;
    if (option !== undefined)
      throw new UsageError(`${option} ${value} is not an option of this command`);
    // Optimize for memory: the main loop runs for as long as the machine, and its rarely used code
    // would take 6 MiB once compiled.
    setFlagsFromString("--optimize-for-size");
    // With pretenuring, V8 may treat the log archive's records as long-lived, and then runs a full
    // garbage collection every second.
    setFlagsFromString("--no-allocation-site-pretenuring");
    const { createStatusCollector, installLauncher, serveStatus } =
      await import("./commands/statusServer.ts");
    const { collectMachineStatus } = await import("./commands/status.ts");
    const collectStatus = createStatusCollector(paths.savedStatus, collectMachineStatus);
    await serveStatus(paths.statusSocket, collectStatus)
      .then(installLauncher)
      .catch((error: unknown) => {
        logLine(`cannot serve the status on ${paths.statusSocket}: ${describeError(error)}`);
      });
    return (await import("./member/loop.ts")).runMainLoop(collectStatus);
  }
  const handler = new Map(Object.entries(commandHandlers)).get(name ?? "");
  if (handler === undefined) throw new UsageError(`${name ?? "nothing"} is not a command`);
  return handler(args);
}

async function main(): Promise<number> {
  const [name, ...args] = process.argv.slice(2);
  try {
    const answer = await runAgentCommand(name, args);
    if (answer instanceof ChildExitCode) {
      return answer.code;
    }
    // Wait for stdout to flush: process.exit would cut off a long answer.
    await new Promise((resolve) => process.stdout.write(`${JSON.stringify(answer)}\n`, resolve));
    return 0;
  } catch (error) {
    const cause = (await isRootDiskFull()) ? `; ${fullRootDiskMessage}` : "";
    logLine(describeError(error) + cause);
    if (error instanceof UsageError) {
      process.stderr.write(formatAgentUsage());
      return 2;
    }
    return 1;
  }
}

void main().then((code) => {
  // Exit explicitly, so that an open connection does not delay the caller.
  process.exit(code);
});
