/** Finds where the upload of the log goes on: after the newest backup, and the log that follows it. */

import { targetChunkBytes } from "../../../components/contract/stored/archiveKey.ts";
import type { Bucket } from "../adapters/aws/s3.ts";
import { listBackups } from "../backup/store.ts";
import type { BackupInfo } from "../cluster/backupKey.ts";
import type { LeadersByTerm } from "../cluster/leaderReports.ts";
import { findGaplessLog, type GaplessLog } from "../cluster/logArchive.ts";
import type { LogPosition } from "../cluster/logPosition.ts";
import {
  findLeaderBackupAndLog,
  readReportedLeaders,
  selectLeaderBackups,
  type LogArchiveTier,
} from "./list.ts";

export interface ArchiveOwner {
  readonly member: string;
  /** The generation of this member's data. */
  readonly generation: number;
  /** The index after which the generation's log begins, if that is raised. */
  readonly raisedIndex?: number | undefined;
  /** The names of all members. */
  readonly roster: readonly string[];
  readonly bucket: Bucket;
}

/** A leader's term, and its last applied entry. */
interface LeaderPosition {
  readonly term: bigint;
  readonly index: bigint;
}

/**
 * The last entry of each copy's unbroken log after the newest backup, and where that log starts.
 */
export interface ArchiveEndPositions extends Record<"start" | LogArchiveTier, LogPosition> {
  /**
   * When the recent copy's last entry was known to be committed, or else when the backup was taken;
   * 0 without either.
   */
  readonly at: number;
  /** When the recent copy last had all committed entries, as far as its keys say; or else 0. */
  readonly completeAt: number;
  /** The leaders and the backups, newest first, from which the ends were found. */
  readonly leaders: LeadersByTerm;
  readonly backups: readonly BackupInfo[];
}

const isInLog = (rank: LogPosition, generation: number, leader: LeaderPosition): boolean =>
  rank.generation === generation && rank.term <= leader.term && rank.index <= leader.index;

/**
 * Finds where the log archive ends. Ignores objects that claim to be newer than this leader's log,
 * and objects that a restore would ignore, so that their entries are uploaded again.
 */
export async function findArchiveEnds(
  { bucket, generation, member, roster, raisedIndex }: ArchiveOwner,
  leader: LeaderPosition,
): Promise<ArchiveEndPositions> {
  const isOurs = ({ rank }: { readonly rank: LogPosition }): boolean =>
    isInLog(rank, generation, leader);
  // This member knows that it leads, even before the others report it.
  const reported = await readReportedLeaders(bucket, generation, roster);
  const leaders = new Map([...reported, [Number(leader.term), member]]);
  const backups = (await listBackups(bucket, generation)).filter(isOurs);
  const origin =
    raisedIndex === undefined ? { term: 0, index: 0 } : { term: 1, index: raisedIndex };
  const newest = backups[0]?.rank ?? { generation, ...origin };
  const { byLeader, journal } = await findLeaderBackupAndLog(bucket, leaders, backups, newest);
  const start = byLeader?.rank ?? newest;
  const logOf = (copy: LogArchiveTier): GaplessLog => {
    const own = journal.filter(({ isRecent = false }) => isRecent === (copy === "recent"));
    return findGaplessLog(start, own.filter(isOurs));
  };
  const recent = logOf("recent");
  const takenAt = (byLeader ?? backups[0])?.takenAt ?? 0;
  const at = recent.objects.at(-1)?.committedAt ?? takenAt;
  // Entries that were committed already may have been waiting behind a full object.
  const whole = recent.objects.findLast(({ bytes = 0 }) => bytes < targetChunkBytes);
  const completeAt = whole?.committedAt ?? takenAt;
  const lasting = logOf("lasting").end;
  return { start, recent: recent.end, lasting, at, completeAt, leaders, backups };
}

/**
 * Whether a leader has stored a backup with an entry since the ends were found. A former leader's
 * counts too, because leadership may move while a backup is uploaded.
 */
export async function hasNewBackupWithEntry(
  { bucket, generation }: ArchiveOwner,
  { leaders, backups: known }: ArchiveEndPositions,
  leader: LeaderPosition,
  index: bigint,
): Promise<boolean> {
  return selectLeaderBackups(await listBackups(bucket, generation), leaders)
    .filter(({ rank }) => isInLog(rank, generation, leader) && rank.index >= index)
    .some(({ key }) => !known.some((backup) => backup.key === key));
}
