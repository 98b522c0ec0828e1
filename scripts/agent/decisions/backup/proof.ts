/**
 * Decides which backup a drill has proven. A member lets its backups and log expire only up to a
 * backup that it has proven itself.
 */

import { z } from "zod";

import { parseBackupKey, type BackupInfo } from "../../cluster/backupKey.ts";
import { compareLogPositions, type LogPosition } from "../../cluster/logPosition.ts";
import { hasDrillPassed, type DrillResult } from "./drill.ts";

/** What a member remembers of its drills across reboots, in milliseconds since 1970. */
export const drillTimesSchema = z.object({
  /** When a drill last proved a backup; before the first proof, when the member began to wait. */
  provenAt: z.int().min(0).max(1e14),
  failedAt: z.int().min(0).optional(),
  /** When the member first ran 0.6.0 or later. An older agent drops this field. */
  upgradedAt: z.int().min(0).optional(),
});

export type DrillTimes = z.infer<typeof drillTimesSchema>;

/** The member that runs the drills, and when one of them last failed. */
export interface DrillingMember extends Pick<DrillTimes, "failedAt"> {
  readonly member: string;
}

/**
 * Another member could have forged the hash together with the backup. And a failed drill may have
 * found a mismatch with the live cluster, which a later compaction hides.
 */
function isRecordedHashTrusted(
  backup: BackupInfo,
  { member, failedAt = 0 }: DrillingMember,
): boolean {
  return backup.member === member && backup.takenAt > failedAt;
}

/** The backup that a drill has proven, if any. A drill that found a bad backup proves none. */
export function findDrillProof(drill: DrillResult, by: DrillingMember): BackupInfo | undefined {
  const { proven = "", against } = drill.own ?? drill;
  const backup = parseBackupKey(proven);
  if (backup?.rank.generation !== drill.generation || drill.corrupt.length > 0) return undefined;
  if (against === "live") return backup;
  return against === "recorded" && hasDrillPassed(drill) && isRecordedHashTrusted(backup, by)
    ? backup
    : undefined;
}

/** Each candidate costs a request for its metadata. */
const maxOwnCandidates = 10;

/**
 * If a drill has passed without a proof, lists the backups that their recorded hash could prove.
 *
 * @param backups sorted newest first, as is the result
 * @param proven the position of the backup that an earlier drill has proven
 */
export function listOwnBackupsToProve(
  drill: DrillResult,
  by: DrillingMember,
  backups: readonly BackupInfo[],
  proven: LogPosition | undefined,
): BackupInfo[] {
  if (!hasDrillPassed(drill) || findDrillProof(drill, by) !== undefined) return [];
  return backups
    .filter((backup) => backup.key !== drill.newest && isRecordedHashTrusted(backup, by))
    .filter(({ rank }) => rank.generation === drill.generation)
    .filter(({ rank }) => proven === undefined || compareLogPositions(rank, proven) > 0)
    .slice(0, maxOwnCandidates);
}

/** Takes note of the last drill. A time in the future is from a clock that was set back since. */
export function trackDrillTimes(
  before: DrillTimes | undefined,
  drill: DrillResult | undefined,
  member: string,
  now: number,
): DrillTimes {
  const failedAt =
    drill && !hasDrillPassed(drill) ? Math.max(drill.at, before?.failedAt ?? 0) : before?.failedAt;
  const provenAt =
    drill && findDrillProof(drill, { member, failedAt }) ? drill.at : before?.provenAt;
  return {
    provenAt: Math.min(provenAt ?? now, now),
    failedAt: failedAt && Math.min(failedAt, now),
    upgradedAt: before?.upgradedAt ?? now,
  };
}

const weekHours = 7 * 24;

/** The notice for `status`, once drills have proven nothing for a week and for two intervals. */
export function describeStalledExpiry(
  times: DrillTimes | undefined,
  drillEveryHours: number,
  now: number,
): string | undefined {
  const hours = (now - (times?.provenAt ?? now)) / 3_600_000;
  return hours < Math.max(weekHours, 2 * drillEveryHours)
    ? undefined
    : `its backups do not expire, because its restore drills have proven no backup for ${Math.floor(hours / 24)} days: \`etcd-cluster runbook backups-do-not-expire\``;
}
