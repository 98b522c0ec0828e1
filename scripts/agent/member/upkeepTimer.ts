/** Sends metrics and starts upkeep, once a minute. */

import { readReplacementRequest } from "../rollout/replaceMachine.ts";
import { LockBusyError } from "../adapters/os/lock.ts";
import type { Machine } from "../adapters/machine/desiredState.ts";
import { runOrThrow } from "../adapters/os/process.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { removeAbandonedWorkFolders } from "../adapters/volume/scratch.ts";
import { checkUpkeepDue } from "../upkeep/tasks.ts";

export const upkeepIntervalMs = 60_000;

/** Spreads the members' requests to S3 and CloudWatch over the minute. */
const upkeepOffsetMs = Math.random() * 15_000;

/** The check runs in this process: one of its own took half a second of CPU time every minute. */
export async function tickUpkeep(
  machine: Machine,
  setPauseMs: (ms: number) => void,
): Promise<void> {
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
  setPauseMs(msUntilNextUpkeep(Date.now(), upkeepOffsetMs));
}

/**
 * The delay until the next check, aligned to the wall clock: CloudWatch counts whole minutes, and a
 * minute without a data point raises an alarm.
 */
export function msUntilNextUpkeep(now: number, offset: number): number {
  return upkeepIntervalMs - ((now - offset) % upkeepIntervalMs);
}
