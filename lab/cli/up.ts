/** `make up`: builds what is missing, starts the lab and runs `pulumi up`. */

import { join } from "node:path";
import { execa } from "execa";
import { exitCodes } from "../../scripts/cli/terminal/output.ts";
import { progressReporter } from "../../scripts/cli/terminal/progress.ts";
import { ensureMachineImage } from "../image/image.ts";
import { labRunFolder } from "../paths.ts";
import { ensureBundlesBuilt } from "../toolchain/agent.ts";
import { repositoryRoot } from "../toolchain/engine.ts";
import { ensureMotoInstalled } from "../toolchain/moto.ts";
import type { LineLogger } from "../toolchain/progress.ts";
import { ensureDaemon } from "./daemon.ts";
import { ensureLabEnvironment, readStackRegion } from "./environment.ts";
import { AlreadyReportedError } from "./errors.ts";
import { acquireLabLock } from "./lock.ts";
import { formatUnsupportedCalls } from "./officialProvider.ts";
import { pulumiLogFile, runPulumiUp } from "./pulumiUp.ts";
import { StageRunner } from "./stages.ts";

/** Suggests commands to try after `make up`. */
function formatNextCommands(stack: string): string {
  const suffix = stack === "dev" ? "" : ` STACK=${stack}`;
  const commands: readonly (readonly [string, string])[] = [
    [`eval "$(make -s env${suffix})"`, "first: point this shell at the lab"],
    ["etcd-cluster etcdctl -- put greeting hello", "run etcdctl on a member"],
    ["etcd-cluster status --watch", "keep the status open"],
    ["etcd-cluster --help", "list all commands"],
    [`make fault${suffix} KIND=machine MEMBER=leader`, "kill the leader's machine"],
    ["make down", "destroy everything"],
  ];
  const width = Math.max(...commands.map(([command]) => command.length));
  return commands.map(([command, what]) => `  ${command.padEnd(width)}  ${what}`).join("\n");
}

/** Prints `etcd-cluster status`. A raised alarm does not fail `make up`. */
async function printClusterStatus(environment: Record<string, string>): Promise<void> {
  const { exitCode = exitCodes.failed } = await execa("etcd-cluster", ["status"], {
    cwd: repositoryRoot,
    env: environment,
    stdio: ["ignore", 2, "inherit"],
    reject: false,
  });
  if (exitCode === exitCodes.failed) throw new AlreadyReportedError("etcd-cluster status failed");
}

/** Runs a command's stages under the lab's lock. After Ctrl-C, the current stage still finishes. */
async function runStagesUnderLock(
  command: string,
  log: LineLogger,
  work: (stages: StageRunner, signal: AbortSignal) => Promise<void>,
): Promise<void> {
  const release = acquireLabLock(command);
  const interruption = new AbortController();
  const interrupted = (): void => {
    if (interruption.signal.aborted) process.exit(130);
    log("\nInterrupted; waiting for the running stage to end (Ctrl-C again: end now).");
    interruption.abort(
      new Error("interrupted. `make up` continues from here, `make down` removes everything"),
    );
  };
  const signals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
  for (const name of signals) process.on(name, interrupted);
  // Release the lock on every exit, including `process.exit`.
  process.once("exit", release);
  try {
    const { signal } = interruption;
    await work(new StageRunner(log, signal), signal);
  } catch (error) {
    // After Ctrl-C, report the interrupt instead of the errors from killed child processes.
    interruption.signal.throwIfAborted();
    throw error;
  } finally {
    for (const name of signals) process.off(name, interrupted);
    release();
  }
}

/** Builds the toolchain and machine image if missing. Returns the environment for a stack. */
export async function ensureToolchain(
  stack: string,
  log: LineLogger,
): Promise<Record<string, string>> {
  // Build in parallel: the image is network-bound and the toolchain CPU-bound.
  const [environment] = await Promise.all([
    ensureLabEnvironment(stack, log),
    ensureMotoInstalled(log),
    progressReporter.during("machine image", () => ensureMachineImage({ log })),
    ensureBundlesBuilt(),
  ]);
  return environment;
}

/** Builds the toolchain and starts the daemon, without deploying a stack. */
async function startLab(
  stack: string,
  stages: StageRunner,
  log: LineLogger,
): Promise<Record<string, string>> {
  const environment = await stages.run("toolchain and machine image", () =>
    ensureToolchain(stack, log),
  );
  await stages.run("the lab", () => ensureDaemon(environment, readStackRegion(stack)));
  return environment;
}

/** `make lab`: starts an empty local AWS for any Pulumi program. */
export async function runMakeLab(stack: string, log: LineLogger): Promise<void> {
  await runStagesUnderLock("make lab", log, async (stages) => {
    await startLab(stack, stages, log);
    log(
      `${stages.formatTimings()}\n\nNext:\n` +
        '  eval "$(make -s env)"   and then, in the folder of any Pulumi project:\n' +
        "  pulumi stack init dev; pulumi up",
    );
  });
}

/** `make up`: starts the lab, deploys the cluster and prints its status. */
export async function runMakeUp(stack: string, log: LineLogger): Promise<void> {
  await runStagesUnderLock(`make up STACK=${stack}`, log, async (stages, signal) => {
    const environment = await startLab(stack, stages, log);
    const started = new Date().toISOString();
    try {
      await stages.run(`pulumi up (${stack})`, () => runPulumiUp(environment, log, signal));
    } finally {
      const unknown = formatUnsupportedCalls(join(labRunFolder, "calls.jsonl"), started);
      if (unknown !== undefined) log(`\n${unknown}`);
    }
    await stages.run("status", () => printClusterStatus(environment));
    log(`\nPulumi's whole output: ${pulumiLogFile}\nNext:\n${formatNextCommands(stack)}`);
  });
}
