/** File locks that are held for long. A waiting command names the one that holds the lock. */

import { readFile, writeFile } from "node:fs/promises";

import {
  progressLinePrefix,
  type AgentCommandName,
} from "../../../../components/contract/api/agentApi.ts";
import { snapshotSaveMarker } from "../../../../components/contract/names/machinePaths.ts";
import { LockBusyError, withLock } from "./lock.ts";
import { logLine } from "./log.ts";

/** How often a waiting command looks whether the lock has passed to another one. */
const holderCheckSeconds = 1;

/** What the operator has typed, for each holder that is safe to stop. */
const operatorCommands: ReadonlyMap<string, string> = new Map<
  AgentCommandName | typeof snapshotSaveMarker,
  string
>([
  ["history", "another `history`"],
  ["keys", "another `get` or `revert`"],
  ["moment", "another `restore`"],
  ["imported-moment", "another `restore`"],
  ["prepare", "another `restore`"],
  ["cut-log", "another `restore`"],
  ["move-in", "another `migrate in`"],
  ["import", "another `backup import`"],
  ["usage", "another `usage`"],
  [snapshotSaveMarker, "a `snapshot save`"],
]);

/** The holders that end by themselves, and should be left to. */
const ownTasks: ReadonlyMap<string, string> = new Map<AgentCommandName, string>([
  ["backup", "another backup"],
  ["upkeep", "the agent's scheduled work"],
  ["converge", "the backup of `pulumi up`"],
  ["resize", "the backup of `pulumi up`"],
]);

/**
 * Names the holder, and how to stop it on the member. The file may have the id of a process that has
 * ended, so the process itself is asked what it is.
 */
async function describeHolder(file: string, member: string): Promise<string> {
  const pid = Number(await readFile(file, "utf8"));
  const argv = await readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => "");
  const words = pid === process.pid ? [] : argv.split("\0");
  const name = words.find((word) => operatorCommands.has(word) || ownTasks.has(word)) ?? "";
  const command = operatorCommands.get(name);
  return command === undefined
    ? `${ownTasks.get(name) ?? "another command"} on this member`
    : `${command} on this member. Stopping it changes no data: \`etcd-cluster ssh ${member} -- sudo kill ${pid}\``;
}

export async function withNamedLock<T>(
  file: string,
  member: string,
  waitSeconds: number,
  action: () => Promise<T>,
): Promise<T> {
  const lock = { isHeld: false };
  const runAsHolder = async (): Promise<T> => {
    lock.isHeld = true;
    // A full disk costs only the advice.
    await writeFile(file, String(process.pid)).catch(() => undefined);
    return action();
  };
  const deadline = performance.now() + 1000 * waitSeconds;
  let holder: string | undefined;
  for (;;) {
    try {
      return await withLock(runAsHolder, holder === undefined ? 0 : holderCheckSeconds, file);
    } catch (error) {
      if (lock.isHeld || !(error instanceof LockBusyError)) throw error;
      const current = await describeHolder(file, member);
      if (performance.now() > deadline)
        throw new Error(`waited ${waitSeconds} s for ${current}`, { cause: error });
      if (current !== holder) logLine(`${progressLinePrefix}waiting for ${current}`);
      holder = current;
    }
  }
}
