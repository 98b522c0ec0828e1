/** Decides when a backup is due. */

import { z } from "zod";

import type { BackupInfo } from "../../cluster/backupKey.ts";
import type { MemberStatus } from "../../cluster/memberList.ts";

/**
 * How much raft log was written since a backup. The figure comes from etcd's own counter, so it
 * costs no S3 request.
 */
export const logGrowthSchema = z.strictObject({
  /** Key of the backup. */
  after: z.string(),
  /** When etcd started, and the bytes of log that it had written since then at the last reading. */
  startedAt: z.number(),
  written: z.number(),
  /** Bytes of raft log written since this machine first saw the backup. */
  bytes: z.number(),
});

export type LogGrowth = z.infer<typeof logGrowthSchema>;

/**
 * Adds a reading of etcd's log counter. A new backup resets the total; an etcd restart does not.
 */
export function trackLogGrowth(
  last: LogGrowth | undefined,
  now: Omit<LogGrowth, "bytes">,
): LogGrowth {
  if (last?.after !== now.after) return { ...now, bytes: 0 };
  const counted = last.startedAt === now.startedAt ? last.written : 0;
  return { ...now, bytes: last.bytes + now.written - counted };
}

/** The last backup that a machine has tried, whether it was stored or not. */
export const backupAttemptSchema = z.object({
  startedAt: z.number(),
  endedAt: z.number(),
  /** The bytes in use in the database when it started. */
  inUseBytes: z.number(),
});

export type BackupAttempt = z.infer<typeof backupAttemptSchema>;

export interface BackupScheduleFacts {
  /** This member's role. Only the leader takes the scheduled backups, to avoid duplicates. */
  readonly status: Pick<MemberStatus, "id" | "leader" | "isLearner"> | undefined;
  /** Generation of this member's data, if a quorum confirms it. */
  readonly generation: number | undefined;
  /** etcd's CORRUPT alarm names this member, or cannot tell which one it means. */
  readonly corrupt: boolean;
  /** The newest of all members' backups, by the time in their names. */
  readonly newest: BackupInfo | undefined;
  /** The last backup that this machine took. */
  readonly own: { readonly at: number; readonly generation: number } | undefined;
  /** When this member became leader or follower. */
  readonly since: number;
  /** Sizes of the log since the newest backup and of the database; absent without a log archive. */
  readonly log?: { readonly bytes: number; readonly dbBytes: number } | undefined;
  /** The time that a restore would reach, and `backup.journalSeconds`; absent without an archive. */
  readonly archive?: { readonly reachedAt: number; readonly seconds: number } | undefined;
  /** The archive lacks entries that etcd has deleted, so no later upload helps a restore. */
  readonly hasLogGap?: boolean | undefined;
  readonly lastAttempt?: BackupAttempt | undefined;
  /** The bytes in use in the database. */
  readonly inUseBytes?: number | undefined;
  /** When the recent steps that may have lost acknowledged writes took place. */
  readonly lossTimes?: readonly number[] | undefined;
  readonly everyMinutes: number;
  /** Milliseconds since 1970. */
  readonly now: number;
}

/**
 * Half the upkeep interval. A backup may start this early, or it would often be a whole run late.
 */
const scheduleSlackMs = 30_000;

/**
 * Upper bound on clock skew. A backup dated further in the future does not delay the next backup.
 */
export const maxClockSkewMs = 5 * 60_000;

/** How often a follower takes its own backup, in case the leader's cannot be trusted. */
const followerBackupMinutes = 24 * 60;

/** A restore replays this much log in one batch, so a backup would hardly speed it up. */
const minLogBytesForBackup = 128 * 2 ** 20;

/** Minimum time between two backups triggered by a long log, to limit their cost. */
const longLogBackupPauseMs = 15 * 60_000;

function isLogLongEnoughForBackup({ log, own, now }: BackupScheduleFacts): boolean {
  const hasPaused = own === undefined || now - own.at >= longLogBackupPauseMs;
  return hasPaused && log !== undefined && log.bytes >= Math.max(log.dbBytes, minLogBytesForBackup);
}

/** An archive that is overdue by more than this is behind, as for the alarm journal-old. */
const maxArchiveLagMs = 60_000;

/** An archive that stays stuck gets as many backups as a cluster without one has by default. */
const maxStuckBackupPauseMs = 15 * 60_000;

/**
 * This machine's own backup counts at once, although the upload takes seconds to notice it. While
 * the upload does not go on from such backups, the pause between them doubles.
 */
function isArchiveBehind({ archive, own, now }: BackupScheduleFacts): boolean {
  if (archive === undefined) return false;
  const ownAt = own !== undefined && own.at <= now ? own.at : 0;
  const isOverdue =
    now - Math.max(archive.reachedAt, ownAt) > maxArchiveLagMs + 1000 * archive.seconds;
  return isOverdue && now - ownAt >= Math.min(ownAt - archive.reachedAt, maxStuckBackupPauseMs);
}

/**
 * Whether the log still has the link to S3 to itself after a backup. It gets as long as that backup
 * took, and less in proportion if the next one is smaller.
 */
function isTurnOfLog(facts: BackupScheduleFacts): boolean {
  const { hasLogGap, lastAttempt, inUseBytes = Infinity, now } = facts;
  if (hasLogGap === true || lastAttempt === undefined || now < lastAttempt.endedAt) return false;
  const { startedAt, endedAt } = lastAttempt;
  return now - endedAt < (endedAt - startedAt) * Math.min(1, inUseBytes / lastAttempt.inUseBytes);
}

/**
 * If the diverged member was the leader, the log archive and the newest backup may have its
 * revisions, so that every replay from there on differs. A recovery begins a new generation instead.
 */
function hasDivergedSinceBackup(facts: BackupScheduleFacts): boolean {
  const { lossTimes = [], newest, own, generation, now } = facts;
  if (newest === undefined || newest.rank.generation !== generation) return false;
  return lossTimes.some((at) => at > Math.max(newest.takenAt, own?.at ?? 0) && at <= now);
}

export type BackupDueReason = "formed" | "scheduled" | "grown" | "gap" | "diverged";

/**
 * Why a backup is due now; undefined when none is. A compromised member can upload a backup with a
 * false name, so another member's backup delays the leader's own by one interval at most.
 */
export function findBackupDueReason(situation: BackupScheduleFacts): BackupDueReason | undefined {
  const { status, generation, corrupt, newest, own, since, everyMinutes, now } = situation;
  if (status?.leader === undefined || status.isLearner || generation === undefined || corrupt) {
    return undefined;
  }
  const leads = status.leader === status.id;
  if (leads && hasDivergedSinceBackup(situation)) {
    return "diverged";
  }
  if (leads && isArchiveBehind(situation)) {
    return isTurnOfLog(situation) ? undefined : "gap";
  }
  if (leads && isLogLongEnoughForBackup(situation)) {
    return "grown";
  }
  const intervalMs = (leads ? everyMinutes : followerBackupMinutes) * 60_000 - scheduleSlackMs;
  const isRecent = (at: number): boolean => now - at < intervalMs && now - at >= -maxClockSkewMs;
  if (own?.generation === generation && isRecent(own.at)) {
    return undefined;
  }
  if (!leads) {
    return isRecent(since) ? undefined : "scheduled";
  }
  if (newest === undefined || newest.rank.generation < generation) {
    return "formed";
  }
  return isRecent(newest.takenAt) && isRecent(since) ? undefined : "scheduled";
}
