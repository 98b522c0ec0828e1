/** Sends metrics and starts upkeep, once a minute. */

import { setTimeout as sleep } from "node:timers/promises";

import { readReplacementRequest } from "../rollout/replaceMachine.ts";
import { LockBusyError } from "../adapters/os/lock.ts";
import type { Machine } from "../adapters/machine/desiredState.ts";
import { watchRevokedClients } from "../adapters/machine/revokedClients.ts";
import { runOrThrow } from "../adapters/os/process.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { removeAbandonedWorkFolders } from "../adapters/volume/scratch.ts";
import { watchForNoSpace } from "../upkeep/noSpace.ts";
import { checkUpkeepDue } from "../upkeep/tasks.ts";
import { watchForFrozenEtcd } from "./frozenWatch.ts";

/** Interval between upkeep checks, and the delay before the first. */
const upkeepIntervalMs = 60_000;
const firstUpkeepDelayMs = 5000;

/** Spreads the members' requests to S3 and CloudWatch over the minute. */
const upkeepJitterMs = 15_000;

/**
 * Sends metrics once a minute and starts upkeep when something is due, for as long as this process
 * lives. Upkeep runs as a separate process, but the check whether it is due runs here, because a
 * process for it took half a second of CPU time every minute. It never throws: a failure must not
 * disturb the loop that keeps etcd running.
 */
export async function runUpkeepTimer(machine: Machine): Promise<never> {
  // The NOSPACE and frozen-etcd watchers run their own, faster loops.
  void watchForNoSpace(machine);
  void watchForFrozenEtcd(machine);
  void watchRevokedClients(machine);
  const offset = Math.random() * upkeepJitterMs;
  await sleep(firstUpkeepDelayMs);
  for (;;) {
    await removeAbandonedWorkFolders().catch((error: unknown) => {
      logLine(`cannot remove the work of a command that was killed: ${describeError(error)}`);
    });
    try {
      // A machine that is shutting down detaches its volume, so nothing may start to use it.
      if ((await checkUpkeepDue(machine)) && (await readReplacementRequest()) === undefined) {
        await runOrThrow("systemctl", ["start", "--no-block", "etcd-upkeep.service"]);
      }
    } catch (error) {
      if (!(error instanceof LockBusyError)) {
        logLine(`upkeep failed: ${describeError(error)}`);
      }
    }
    await sleep(msUntilNextUpkeep(Date.now(), offset));
  }
}

/**
 * The delay until the next check, aligned to the wall clock: CloudWatch counts whole minutes, and a
 * minute without a data point raises an alarm.
 */
export function msUntilNextUpkeep(now: number, offset: number): number {
  return upkeepIntervalMs - ((now - offset) % upkeepIntervalMs);
}
