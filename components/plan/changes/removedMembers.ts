/** Decides when the backups and the log of members that a shrink has removed begin to expire. */

import type { RemovedMembers } from "../../contract/stored/runRecords.ts";
import { dayMs } from "../../contract/util/dayMs.ts";
import { listMemberNames } from "../network/layout.ts";

/** What a run knows about the members that are not among the configured ones. */
export interface MemberRemovals {
  /** Those that an earlier run has removed, and after which it has taken a checked backup. */
  readonly earlier: RemovedMembers;
  /** Those that still need such a backup. */
  readonly pending: readonly string[];
}

/**
 * @param others the members that may have stored objects since `recorded`, also in an unfinished run
 */
export function planMemberRemovals(
  recorded: RemovedMembers,
  others: readonly string[],
  size: number,
): MemberRemovals {
  const staying = listMemberNames(size);
  const pending = [...new Set(others)].filter((name) => !staying.includes(name)).sort();
  const earlier = Object.entries(recorded).filter(
    ([name]) => !staying.includes(name) && !pending.includes(name),
  );
  return { earlier: Object.fromEntries(earlier), pending };
}

/** The removed members for the record of a run that has completed, and so has taken the backup. */
export function completeMemberRemovals(
  { earlier, pending }: MemberRemovals,
  run: number,
  now: number,
): RemovedMembers {
  return { ...earlier, ...Object.fromEntries(pending.map((name) => [name, { run, at: now }])) };
}

/**
 * The last run that has removed a member, and therefore ends with a backup; undefined if none has.
 */
export function findLastRemovalRun(
  { earlier, pending }: MemberRemovals,
  run: number,
): number | undefined {
  const runs = [...Object.values(earlier).map((each) => each.run), ...pending.map(() => run)];
  return runs.length === 0 ? undefined : Math.max(...runs);
}

/**
 * The members whose objects get a lifecycle rule. S3 counts from an object's creation, so a rule
 * that came with the shrink or the upgrade would delete old objects overnight.
 */
export function listExpiringMembers(
  { earlier }: MemberRemovals,
  keepDays: number,
  now: number,
): string[] {
  return Object.entries(earlier)
    .filter(([, { at }]) => now - at >= keepDays * dayMs)
    .map(([name]) => name)
    .sort();
}
