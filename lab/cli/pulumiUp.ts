/** Runs `pulumi up` for `make up`: shows its progress and diagnostics, and logs the rest. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, closeSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { StringDecoder } from "node:string_decoder";
import { progressReporter } from "../../scripts/cli/terminal/progress.ts";
import { labRunFolder } from "../paths.ts";
import { repositoryRoot } from "../toolchain/engine.ts";
import type { LineLogger } from "../toolchain/progress.ts";
import { findUpdatingEnginePid } from "./leftovers.ts";
import { PulumiProgress } from "./pulumiProgress.ts";

export const pulumiLogFile: string = join(labRunFolder, "pulumi-up.log");
const eventLogFile = join(labRunFolder, "pulumi-up.jsonl");
const stderrFile = join(labRunFolder, "pulumi-up.stderr");

const eventPollMs = 500;

/**
 * Creates an empty event log. `readLines` returns the lines that Pulumi has completed since, and
 * `remove` what was read of a last line without a newline.
 */
export function followEventLog(path: string): { readLines: () => string[]; remove: () => string } {
  writeFileSync(path, "", { mode: 0o600 });
  const file = openSync(path, "r");
  const decoder = new StringDecoder();
  let unfinishedLine = "";
  return {
    readLines: () => {
      const lines = (unfinishedLine + decoder.write(readFileSync(file))).split("\n");
      unfinishedLine = lines.pop() ?? "";
      return lines;
    },
    remove: () => {
      closeSync(file);
      rmSync(path, { force: true });
      return unfinishedLine;
    },
  };
}

/**
 * On Ctrl-C, sends Pulumi one SIGINT and waits for it to release the state. Pulumi runs in its own
 * process group so that the terminal's Ctrl-C does not reach it too: a second SIGINT would make it
 * abort.
 */
export async function runPulumiUp(
  environment: Record<string, string>,
  log: LineLogger,
  signal: AbortSignal,
): Promise<void> {
  const other = findUpdatingEnginePid();
  if (other !== undefined) {
    throw new Error(
      `Pulumi is already changing this lab (process ${other}), perhaps from a make up that was killed. ` +
        `Wait for it to end, or stop it with: kill -INT ${other}`,
    );
  }
  const progress = new PulumiProgress();
  const events = followEventLog(eventLogFile);
  const errors = followEventLog(stderrFile);
  const showStderrLine = (line: string): void => {
    log(line);
    appendFileSync(pulumiLogFile, `${line}\n`);
  };
  const showNewEvents = (): void => {
    for (const line of events.readLines()) {
      const diagnostic = progress.addEvent(line);
      if (diagnostic !== undefined) log(diagnostic);
    }
    for (const line of errors.readLines()) showStderrLine(line);
  };
  // Continue on errors, so that one run lists every call of the official provider that the lab
  // lacks.
  const extraFlags = process.env["PROVIDER"] === "official" ? ["--continue-on-error"] : [];
  // Pulumi writes to the files itself, so that it survives a `make up` that is killed.
  writeFileSync(pulumiLogFile, "");
  const outputs = [pulumiLogFile, stderrFile].map((file) => openSync(file, "a"));
  const child = spawn(
    "pulumi",
    [
      "up",
      "--yes",
      "--skip-preview",
      "--color=never",
      `--event-log=${eventLogFile}`,
      ...extraFlags,
    ],
    {
      cwd: repositoryRoot,
      // The run needs no SSH agent, and a stale SSH_AUTH_SOCK would make it fail. Pulumi accepts
      // --event-log only with PULUMI_DEBUG_COMMANDS.
      env: { ...process.env, ...environment, SSH_AUTH_SOCK: "", PULUMI_DEBUG_COMMANDS: "true" },
      stdio: ["ignore", ...outputs],
      detached: true,
    },
  );
  for (const output of outputs) closeSync(output);
  const interruptPulumi = (): void => {
    child.kill("SIGINT");
  };
  // A second Ctrl-C exits this process at once, which must not leave Pulumi running.
  const killPulumi = (): void => {
    child.kill("SIGKILL");
  };
  signal.addEventListener("abort", interruptPulumi, { once: true });
  process.once("exit", killPulumi);
  const timer = setInterval(showNewEvents, eventPollMs);
  try {
    await progressReporter.during(
      () => progress.describeProgress(),
      () => once(child, "exit"),
    );
  } finally {
    process.off("exit", killPulumi);
    clearInterval(timer);
    showNewEvents();
    events.remove();
    const unfinishedLine = errors.remove();
    if (unfinishedLine !== "") showStderrLine(unfinishedLine);
  }
  signal.throwIfAborted();
  if (child.exitCode === 0) return;
  const ending =
    child.signalCode === null ? "failed; its errors are above" : `was ended by ${child.signalCode}`;
  throw new Error(
    `pulumi up ${ending}, and its whole output is in ${pulumiLogFile}\n` +
      "Fix the cause and run `make up` again: it continues where it stopped.\n" +
      "If the state is locked or has pending operations (after a kill), first run: " +
      `eval "$(make -s env STACK=${environment["PULUMI_STACK"] ?? ""})"; etcd-cluster state repair`,
  );
}
