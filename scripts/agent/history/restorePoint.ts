/** Finds the backup and log entry for a point-in-time restore. */

import { rm } from "node:fs/promises";

import type { RestorePointBoundary } from "../../../components/contract/pastKeys.ts";
import type { Bucket } from "../adapters/aws/s3.ts";
import { NonRetryableError } from "../adapters/os/retry.ts";
import { listBackups } from "../backup/store.ts";
import { isBackupTakenBefore, type BackupInfo } from "../cluster/backupKey.ts";
import {
  listCommitTimes,
  findLastIndexWithinLimits,
  findGaplessLog,
} from "../cluster/logArchive.ts";
import type { LogArchiveObject } from "../cluster/archiveKey.ts";
import type { AttributedRevision } from "../cluster/keyHistory.ts";
import { compareLogPositions, type LogPosition } from "../cluster/logPosition.ts";
import { recoverFromArchive, type ReplayWorkDir } from "../archive/replay.ts";
import { fetchLaterDatabase, type HistorySources, type HistoryWorkDir } from "./laterDatabase.ts";
import {
  listLeaderObjects,
  listLeaderArchive,
  type ClusterRoster,
  type LogWindow,
} from "./logWindow.ts";
import {
  findRevisionAtEntry,
  withNewestUsableBackup,
  readHistory,
  type RevisionHistory,
  type HistoryFilter,
} from "./readHistory.ts";
import { findBoundaryChanges } from "./keyChanges.ts";

/**
 * The target of a point-in-time restore: the state just before a revision, or the last state known
 * to be committed at a time (milliseconds since 1970).
 */
export type RestorePointRequest = { readonly beforeRevision: number } | { readonly at: number };

/** A position in the log archive, and what a restore to that position loses. */
export interface RestorePoint {
  /** S3 key of the backup that precedes the restore point. */
  readonly copy: string;
  /** The last entry of the log that is restored. */
  readonly upTo: number;
  /** The cluster's revision at the restore point. */
  readonly revision: number;
  readonly generation: number;
  readonly lost: {
    /** Number of revisions lost in the restore point's own generation. */
    readonly revisions: number;
    /** Number of keys that the lost revisions changed. */
    readonly keys: number;
    /** When the first lost revision was known to be committed, in milliseconds since 1970. */
    readonly since?: number;
    /** Number of later generations, which the restore loses completely. */
    readonly generations: number;
    /** Whether more may be lost than is counted here: the log was not read to its end. */
    readonly isMore: boolean;
    /**
     * Number of later log entries of the same generation in the bucket. Each made at most one
     * revision.
     */
    readonly entries: number;
  };
  readonly boundary: RestorePointBoundary;
}

/**
 * How much log is read past the restore point to report the loss: ten minutes of a quiet cluster.
 */
const lookAheadLimits = { objects: 600, bytes: 8 * 2 ** 20 } as const;

/** Lost keys are counted in at most this many revisions after the restore point. */
const maxCountedRevisions = 50_000;

/** The inputs of a search for a restore point. */
interface RestorePointSearch extends HistorySources {
  /** The last change under this prefix before the restore point is kept in the history. */
  readonly prefix?: string | undefined;
}

/** The history that was read, and the index of the restore point's last entry. */
interface RestorePointMatch {
  readonly history: RevisionHistory;
  readonly upTo: number;
}

/**
 * Finds a restore point in any generation. Reads the log archive from the preceding backup to a
 * little past the restore point, and changes nothing.
 */
export async function findRestorePoint(
  bucket: Bucket,
  cluster: ClusterRoster,
  request: RestorePointRequest,
  workDir: ReplayWorkDir,
): Promise<RestorePoint> {
  // Always replay, which proves that the backup can be restored.
  const search = await createSearch(bucket, cluster, { ...workDir, minLogBytes: Infinity });
  const { backups } = search;
  const found = await withPrecedingBackup(search, request, (backup) =>
    findInLog(search, backup, request),
  );
  const { history, upTo } = found;
  const { backup, revisions, lastRevision, end } = history;
  const { generation } = backup.rank;
  const revision =
    findRevisionAtEntry(history, upTo) ?? (await getRevisionAtEntry(search, backup, upTo));
  const lost = revisions.filter((each) => each.revision > revision);
  const since = lost[0]?.latestAt ?? lost[0]?.at;
  const newest = backups.find(({ rank }) => rank.generation === generation) ?? backup;
  const isCut = (revisions.at(-1)?.revision ?? lastRevision) < lastRevision;
  const isMore = isCut || history.isPartial || hasNewerBackup(end, backups);
  const tail = isMore ? await listLeaderObjects(bucket, cluster, newest.rank) : [];
  const last = Math.max(end.index, findGaplessLog(newest.rank, tail).end.index);
  return {
    copy: backup.key,
    upTo,
    revision,
    generation,
    lost: {
      revisions: Math.max(lastRevision, newest.revision) - revision,
      keys: new Set(lost.flatMap(({ changes }) => changes.map(({ key }) => key))).size,
      ...(since === undefined ? {} : { since }),
      generations: cluster.generation - generation,
      isMore,
      entries: last - upTo,
    },
    boundary: findBoundaryChanges(revisions, revision, ""),
  };
}

/**
 * Finds a restore point, and calls `use` with its backup, log and last entry.
 *
 * @param prefix requests the history around the restore point; without a prefix, the history of a
 * time is read only if a later database may have the keys
 */
export async function withRestorePoint<T>(
  bucket: Bucket,
  cluster: ClusterRoster,
  { moment, prefix }: { readonly moment: RestorePointRequest; readonly prefix: string | undefined },
  workDir: HistoryWorkDir,
  use: (backup: RevisionHistory["backup"], upTo: number, history?: RevisionHistory) => Promise<T>,
): Promise<T> {
  const search = { ...(await createSearch(bucket, cluster, workDir)), prefix };
  return withPrecedingBackup(search, moment, async (named) => {
    if ("at" in moment && prefix === undefined) {
      const window = await listLogWindowAtTime(search, named, moment.at);
      const { backup, upTo } = window;
      const later = await fetchLaterDatabase(search, window);
      const filter = keepNearbyRevisions(search, ({ last }) => last.index <= upTo);
      return use(
        backup,
        upTo,
        later && (await readHistory(bucket, window, workDir, filter, later)),
      );
    }
    const { history, upTo } = await findInLog(search, named, moment);
    return use(history.backup, upTo, history);
  });
}

async function findInLog(
  search: RestorePointSearch,
  backup: BackupInfo,
  request: RestorePointRequest,
): Promise<RestorePointMatch> {
  return "at" in request
    ? findEntryByTime(search, backup, request.at)
    : findEntryByRevision(search, backup, request.beforeRevision);
}

async function createSearch(
  bucket: Bucket,
  cluster: ClusterRoster,
  workDir: HistoryWorkDir,
): Promise<RestorePointSearch> {
  return { bucket, cluster, workDir, backups: await listBackups(bucket, cluster.generation) };
}

async function withPrecedingBackup<T>(
  { backups, workDir }: RestorePointSearch,
  request: RestorePointRequest,
  read: (backup: BackupInfo) => Promise<T>,
): Promise<T> {
  const isBefore = (backup: BackupInfo): boolean =>
    "at" in request
      ? isBackupTakenBefore(backup, request.at)
      : backup.revision < request.beforeRevision;
  const found = await withNewestUsableBackup(backups.filter(isBefore), workDir, read);
  if (found === undefined)
    throw new NonRetryableError("the bucket has no usable backup from before that");
  return found;
}

/**
 * Keeps the last revision before the restore point, the last one under the prefix, and some later
 * ones.
 */
function keepNearbyRevisions(
  { prefix = "" }: RestorePointSearch,
  isBefore: (each: AttributedRevision) => boolean,
): HistoryFilter {
  const isKept = (each: AttributedRevision): boolean =>
    isBefore(each) && each.changes.some(({ key }) => key.startsWith(prefix));
  return {
    revisions: (all) => {
      const [start, kept] = [all.findLastIndex(isBefore), all.findLastIndex(isKept)];
      return all
        .filter((_, place) => place >= start || place === kept)
        .slice(0, maxCountedRevisions);
    },
  };
}

async function findEntryByTime(
  search: RestorePointSearch,
  named: BackupInfo,
  at: number,
): Promise<RestorePointMatch> {
  const window = await listLogWindowAtTime(search, named, at);
  const { upTo } = window;
  const history = await readNearbyHistory(search, window, ({ last }) => last.index <= upTo);
  if (history.end.index < upTo) throw createMissingLogError(history.end, at);
  return { history, upTo };
}

/** Finds the last entry at a time from the log archive's object keys, without a download. */
async function listLogWindowAtTime(
  search: RestorePointSearch,
  named: BackupInfo,
  at: number,
): Promise<LogWindow> {
  const { bucket, cluster, backups } = search;
  if (cluster.generation > named.rank.generation) {
    await refuseLaterGeneration(bucket, cluster, named, at);
  }
  const isPast = ({ committedAt }: LogArchiveObject): boolean =>
    committedAt > at + 1000 * lookAheadLimits.objects;
  const { objects, isTruncated, hasMore } = await listLeaderArchive(
    bucket,
    cluster,
    named.rank,
    isPast,
  );
  const backup = { ...named, journal: objects };
  return { backup, upTo: findLastEntryAtTime(backup, at, backups, isTruncated), hasMore };
}

/**
 * An entry makes at most one revision, and most make exactly one. So the search reads a little more
 * than one entry per revision, and doubles that until the revision is found.
 */
async function findEntryByRevision(
  search: RestorePointSearch,
  backup: BackupInfo,
  revision: number,
): Promise<RestorePointMatch> {
  const { bucket, cluster, backups } = search;
  const { generation, index } = backup.rank;
  const after = backups.findLast(
    (each) => each.rank.generation === generation && each.revision >= revision,
  );
  const limit = after?.rank.index ?? Infinity;
  for (let entries = Math.ceil(1.25 * (revision - backup.revision)); ; entries *= 2) {
    const upTo = Math.min(index + entries, limit);
    const isPast = ({ first }: LogArchiveObject): boolean => first > upTo + lookAheadLimits.objects;
    const { objects, hasMore } = await listLeaderArchive(bucket, cluster, backup.rank, isPast);
    const window = { backup: { ...backup, journal: objects }, upTo, hasMore };
    const history = await readNearbyHistory(search, window, (each) => each.revision < revision);
    const isFound = history.lastRevision >= revision;
    if (isFound || !history.isPartial || history.end.index < upTo || upTo === limit) {
      const revisionAt = (last: number): Promise<number> =>
        getRevisionAtEntry(search, history.backup, last);
      const isWhole = !history.isPartial && !hasNewerBackup(history.end, backups);
      return {
        history,
        upTo: await findEntryBeforeRevision(history, isWhole, revision, revisionAt),
      };
    }
  }
}

/** Reads the history to a little past a window, and keeps the revisions around a restore point. */
async function readNearbyHistory(
  search: RestorePointSearch,
  { backup, upTo, hasMore }: LogWindow,
  isBefore: (each: AttributedRevision) => boolean,
): Promise<RevisionHistory> {
  const { objects } = findGaplessLog(backup.rank, backup.journal);
  const window = {
    backup,
    hasMore,
    upTo: findLastIndexWithinLimits(objects, upTo, lookAheadLimits),
  };
  const filter = keepNearbyRevisions(search, isBefore);
  const later = await fetchLaterDatabase(search, window);
  return readHistory(search.bucket, window, search.workDir, filter, later);
}

/**
 * Refuses a time between a new generation's first write and its first backup, which comes slightly
 * later.
 */
async function refuseLaterGeneration(
  bucket: Bucket,
  cluster: ClusterRoster,
  { rank }: BackupInfo,
  at: number,
): Promise<void> {
  const next = { generation: rank.generation + 1, term: 0, index: 0 };
  if (
    (await listLeaderObjects(bucket, cluster, next, 0)).some(({ committedAt }) => committedAt <= at)
  ) {
    throw new NonRetryableError(
      `generation ${next.generation} had begun by then, but its first backup is newer: choose a time after that backup, or before the generation`,
    );
  }
}

/**
 * The last entry that was known to be committed at a time. Throws if entries are missing that may
 * be older.
 */
export function findLastEntryAtTime(
  { rank, journal }: RevisionHistory["backup"],
  at: number,
  later: readonly BackupInfo[],
  isTruncated = false,
): number {
  const { end, gap } = findGaplessLog(rank, journal);
  const { index } = listCommitTimes(rank, journal).findLast((time) => time.at <= at) ?? rank;
  const isWhole = gap === undefined && !isTruncated && !hasNewerBackup(end, later);
  if (index === end.index && !isWhole) throw createMissingLogError(end, at);
  return index;
}

function createMissingLogError(end: LogPosition, at: number): NonRetryableError {
  return new NonRetryableError(
    `the bucket lacks the log from entry ${end.index + 1} on, which may be older than ${new Date(at).toISOString()}: choose an earlier time, or a backup`,
  );
}

/** Whether a backup of the same generation is newer than the end of the log. */
function hasNewerBackup(end: LogPosition, backups: readonly BackupInfo[]): boolean {
  return backups.some(
    ({ rank }) => rank.generation === end.generation && compareLogPositions(rank, end) > 0,
  );
}

/** Finds the last log entry before the entry that made a revision. */
async function findEntryBeforeRevision(
  { revisions, lastRevision: newest, end }: RevisionHistory,
  isWhole: boolean,
  revision: number,
  revisionAt: (index: number) => Promise<number>,
): Promise<number> {
  if (revision === newest + 1) return end.index;
  const made = revisions.find((each): each is AttributedRevision => each.revision === revision);
  if (made === undefined) {
    throw new NonRetryableError(
      isWhole
        ? `the log in the bucket ends with revision ${newest} of generation ${end.generation}`
        : `the bucket lacks the log after revision ${newest} of generation ${end.generation}: choose an earlier revision, or a backup`,
    );
  }
  let low = made.first.index - 1;
  let high = made.last.index - 1;
  // Several entries may have made the revision, so bisect by replaying the log with etcd.
  while (low < high) {
    const middle = Math.ceil((low + high) / 2);
    if ((await revisionAt(middle)) < revision) low = middle;
    else high = middle - 1;
  }
  return low;
}

/** Replays the log up to an entry, and returns the resulting revision. */
async function getRevisionAtEntry(
  { bucket, workDir }: RestorePointSearch,
  backup: RevisionHistory["backup"],
  upTo: number,
): Promise<number> {
  const pruning = { ...workDir, prunes: true };
  const { recovered } = await recoverFromArchive(bucket, backup, backup.rank, pruning, { upTo });
  if (recovered === undefined) throw new Error(`${backup.key} was not read`);
  await rm(recovered.file);
  return Number(recovered.revision);
}
