/** Locks that operators' commands hold for long. A waiting command names the one that holds it. */

import { readFile, writeFile } from "node:fs/promises";

import {
  progressLinePrefix,
  type AgentCommandName,
} from "../../../components/contract/api/agentApi.ts";
import { LockBusyError, withLock } from "../adapters/os/lock.ts";
import { logLine } from "../adapters/os/log.ts";

const lockWaitSeconds = 900;

/** How often a waiting command looks whether the lock has passed to another one. */
const holderCheckSeconds = 1;

/** What the operator has typed, for each agent command that takes such a lock. */
const operatorCommands: ReadonlyMap<string, string> = new Map<AgentCommandName, string>([
  ["history", "`history`"],
  ["keys", "`get` or `revert`"],
  ["moment", "`restore`"],
  ["prepare", "`restore`"],
  ["cut-log", "`restore`"],
  ["move-in", "`migrate in`"],
  ["import", "`backup import`"],
  ["usage", "`usage`"],
]);

/**
 * Names the holder, and how to stop it on the member, where it outlives its operator's command.
 * The file may have the id of a process that has ended, so the process itself is asked what it is.
 */
async function describeHolder(file: string, member: string): Promise<string> {
  const pid = Number(await readFile(file, "utf8"));
  const argv = await readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => "");
  const command = argv
    .split("\0")
    .map((word) => operatorCommands.get(word))
    .find((name) => name !== undefined);
  return command === undefined || pid === process.pid
    ? "another command on this member"
    : `another ${command} on this member, which Ctrl-C may have left running. Stopping it changes no data: \`etcd-cluster ssh ${member} -- sudo kill ${pid}\``;
}

/** Runs an action under a lock. The action must be safe to stop at any time. */
export async function withOperatorLock<T>(
  file: string,
  member: string,
  action: () => Promise<T>,
): Promise<T> {
  // systemd counts death by SIGTERM as a success, so the operator would get an empty answer.
  const exitAsStopped = (): void => {
    logLine("this command was stopped on the member, by `kill` or a shutdown: run it again");
    process.exit(1);
  };
  const lock = { isHeld: false };
  const runAsHolder = async (): Promise<T> => {
    lock.isHeld = true;
    process.once("SIGTERM", exitAsStopped);
    // A full disk costs only the advice.
    await writeFile(file, String(process.pid)).catch(() => undefined);
    return action().finally(() => process.off("SIGTERM", exitAsStopped));
  };
  const deadline = performance.now() + 1000 * lockWaitSeconds;
  let holder: string | undefined;
  for (;;) {
    try {
      return await withLock(runAsHolder, holder === undefined ? 0 : holderCheckSeconds, file);
    } catch (error) {
      if (lock.isHeld || !(error instanceof LockBusyError)) throw error;
      const current = await describeHolder(file, member);
      if (performance.now() > deadline)
        throw new Error(`waited ${lockWaitSeconds} s for ${current}`, { cause: error });
      if (current !== holder) logLine(`${progressLinePrefix}waiting for ${current}`);
      holder = current;
    }
  }
}
