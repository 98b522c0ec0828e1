/** Reads the history around a time or a revision, and the state at that point. */

import { join } from "node:path";

import type { KeyTest } from "../../../components/contract/api/keySelection.ts";
import type { AgentResponse } from "../../../components/contract/api/agentApi.ts";
import {
  describePointMismatch,
  type PointMismatch,
} from "../../../components/contract/api/pastKeys.ts";
import {
  estimateEntriesToRevision,
  isBackupBeforePoint,
  lookAheadLimits,
  type RestorePointRequest,
} from "../../../components/contract/api/pointRequest.ts";
import { bucketKeys } from "../../../components/contract/names/storage.ts";
import { NonRetryableError } from "../../../components/contract/util/retry.ts";
import type { Bucket } from "../adapters/aws/s3.ts";
import { retryWhileThrottled } from "../adapters/aws/throttling.ts";
import { fetchObjectReadings } from "../archive/download.ts";
import { listBackups } from "../backup/store.ts";
import type { LogArchiveObject } from "../cluster/archiveKey.ts";
import type { BackupInfo } from "../cluster/backupKey.ts";
import type { AttributedRevision } from "../cluster/keyHistory.ts";
import { buildLeaderReportPrefix } from "../cluster/leaderReports.ts";
import { findLastIndexWithinLimits, findGaplessLog } from "../cluster/logArchive.ts";
import { compareLogPositions, type LogPosition } from "../cluster/logPosition.ts";
import { findEndOfNextUpload, listEntryTimes } from "./commitTimes.ts";
import {
  fetchLaterDatabase,
  fetchRevisionsSinceBackup,
  type HistorySources,
  type HistoryWorkDir,
} from "./laterDatabase.ts";
import {
  listLeaderObjects,
  listLeaderArchive,
  listLogWindow,
  type ClusterRoster,
  type LogWindow,
} from "./logWindow.ts";
import { readHistory, withNewestUsableBackup } from "./readHistory.ts";
import { isAtOrBeforePoint, type HistoryPoint, type RevisionHistory } from "./revisionHistory.ts";

/** Lost keys are counted in at most this many revisions after the restore point. */
const maxCountedRevisions = 50_000;

/** Every backup from before the point is damaged, or there is none. */
export class NoUsableBackupError extends NonRetryableError {}

interface PointSearch extends HistorySources {
  /** The selected keys are read, and their changes next to the point are kept. */
  readonly selects?: KeyTest | undefined;
}

/** A point in the log archive, the state at it, and the history around it. */
export interface FoundPoint extends Pick<AgentResponse<"keys">, "revision" | "keys"> {
  readonly point: HistoryPoint;
  readonly history: RevisionHistory;
  /** Set if the state may not be what the cluster had. */
  readonly mismatch: PointMismatch | undefined;
}

export async function createPointSearch(
  bucket: Bucket,
  cluster: ClusterRoster,
  workDir: HistoryWorkDir,
): Promise<PointSearch> {
  return { bucket, cluster, workDir, backups: await listBackups(bucket, cluster.generation) };
}

/** Reads the log from the backup before a point, in any generation, to a little past the point. */
export async function searchPoint(
  search: PointSearch,
  request: RestorePointRequest,
): Promise<FoundPoint> {
  const usable = search.backups.filter((backup) => isBackupBeforePoint(backup, request));
  const found = await withNewestUsableBackup(usable, search.workDir, (backup) =>
    "at" in request
      ? searchByTime(search, backup, request.at)
      : searchByRevision(search, backup, request.beforeRevision - 1),
  );
  if (search.backups.length === 0) throw new NonRetryableError(describeFirstBackup(search));
  if (found === undefined)
    throw new NoUsableBackupError("the bucket has no usable backup from before that");
  return found;
}

/** Says so if a time lies after the end of the log, and the live cluster has later writes. */
export function describeUploadLag(
  { point, revision, mismatch, history: { backup } }: FoundPoint,
  live: Pick<NonNullable<HistoryWorkDir["liveReading"]>, "generation" | "min"> | undefined,
): string | undefined {
  const isAtEnd =
    "index" in point && point.index === findGaplessLog(backup.rank, backup.journal).end.index;
  const isBehind = live?.generation === backup.rank.generation && revision < live.min;
  return isAtEnd && isBehind && mismatch === undefined
    ? `the log in the bucket ends with revision ${revision}, and the cluster is at ${live.min}, so writes from before that time may be missing`
    : undefined;
}

/** The replay's difference from the cluster, unless they were the same at or after the point. */
function findPointMismatch(
  { mismatch }: RevisionHistory,
  point: HistoryPoint,
): PointMismatch | undefined {
  if (mismatch === undefined) return undefined;
  const { agreed, ...found } = mismatch;
  const isAgreed =
    "index" in point ? point.index <= agreed.index : point.revision <= agreed.revision;
  return isAgreed ? undefined : { ...found, agreedRevision: agreed.revision };
}

async function searchByTime(
  search: PointSearch,
  named: BackupInfo,
  at: number,
): Promise<FoundPoint> {
  const window = await listLogWindowAtTime(search, named, at);
  const point = { index: window.upTo };
  const history = await readNearbyHistory(search, window, point);
  if (history.state === undefined) throw createMissingLogError(history.end, at);
  return { ...history.state, point, history, mismatch: findPointMismatch(history, point) };
}

/** Finds the last entry at a time from the log archive's object keys, without a download. */
async function listLogWindowAtTime(
  search: PointSearch,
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

/** Reads a little more than one entry per revision, and doubles that until the next one is found. */
async function searchByRevision(
  search: PointSearch,
  backup: BackupInfo,
  revision: number,
): Promise<FoundPoint> {
  const { bucket, cluster, backups } = search;
  const { generation, index } = backup.rank;
  const point = { revision };
  const after = backups.findLast(
    (each) => each.rank.generation === generation && each.revision > revision,
  );
  const limit = after?.rank.index ?? Infinity;
  for (let entries = estimateEntriesToRevision(backup, revision + 1); ; entries *= 2) {
    const upTo = Math.min(index + entries, limit);
    const isPast = ({ first }: LogArchiveObject): boolean => first > upTo + lookAheadLimits.objects;
    const { objects, hasMore } = await listLeaderArchive(bucket, cluster, backup.rank, isPast);
    const window = { backup: { ...backup, journal: objects }, upTo, hasMore };
    const history = await readNearbyHistory(search, window, point);
    const { lastRevision, isPartial, end, state } = history;
    if (lastRevision <= revision && isPartial && end.index >= upTo && upTo < limit) continue;
    const mismatch = findPointMismatch(history, point);
    if (state !== undefined) return { ...state, point, history, mismatch };
    if (mismatch !== undefined) throw new NonRetryableError(describePointMismatch(mismatch));
    if (generation < cluster.generation && !isPartial && !hasNewerBackup(end, backups)) {
      throw new NonRetryableError(
        `generation ${generation} ends with revision ${lastRevision}, and ${describeFirstBackup(search)}`,
      );
    }
    throw new NonRetryableError(
      isPartial || hasNewerBackup(end, backups)
        ? `the bucket lacks the log after revision ${lastRevision} of generation ${generation}: choose an earlier revision, or a backup`
        : `the log in the bucket ends with revision ${lastRevision} of generation ${generation}`,
    );
  }
}

/** Reads the history to a little past a window, and keeps the revisions around a point. */
async function readNearbyHistory(
  search: PointSearch,
  { backup, upTo, hasMore }: LogWindow,
  point: HistoryPoint,
): Promise<RevisionHistory> {
  const { bucket, backups, workDir, selects } = search;
  const { objects } = findGaplessLog(backup.rank, backup.journal);
  const ahead = findLastIndexWithinLimits(objects, upTo, lookAheadLimits);
  // All of the next upload is read, because any of its changes may be older than the time.
  const last = "index" in point ? Math.max(ahead, findEndOfNextUpload(backup, upTo)) : ahead;
  const nearby = { backup, hasMore, upTo: last };
  const window = { ...(await extendUncheckedWindow(search, nearby, upTo)), backups };
  const revisions = (all: readonly AttributedRevision[]): AttributedRevision[] =>
    selectNearbyRevisions(all, point, selects);
  // A database that needs a replay of its compacted part saves little, and may cost a second one.
  const later =
    (await fetchRevisionsSinceBackup(search, window)) ??
    (await fetchLaterDatabase(search, window, true));
  return readHistory(bucket, window, workDir, { revisions, point, selects }, later);
}

/**
 * The log of release 01ceb958 and earlier has no readings of the revision, so only the next backup
 * or the live cluster can confirm a point in it. A restore only warns, because it may be urgent.
 */
async function extendUncheckedWindow(
  { bucket, cluster, backups, workDir, selects }: PointSearch,
  window: LogWindow,
  pointIndex: number,
): Promise<LogWindow> {
  const { backup, upTo, hasMore } = window;
  const { objects, end } = findGaplessLog(backup.rank, backup.journal);
  const next = backups.findLast(
    ({ rank }) => rank.generation === end.generation && rank.index >= pointIndex,
  );
  const checkedAt = next?.rank.index ?? (hasMore ? Infinity : end.index);
  // Only the last object of an upload has a reading.
  const uploadEnd = findEndOfNextUpload(backup, pointIndex - 1);
  const object = objects.find(({ rank }) => rank.index === uploadEnd);
  if (checkedAt <= upTo || object === undefined) return window;
  const readings = await retryWhileThrottled(() =>
    fetchObjectReadings(bucket, object, join(workDir.folder, "piece")),
  );
  if (readings.length > 0) return window;
  if (selects !== undefined) return listLogWindow(bucket, cluster, backup, checkedAt);
  workDir.log(
    "WARNING: this part of the log lacks the cluster's revisions, so this restore point is not fully checked: `etcd-cluster get` for the same point checks it",
  );
  return window;
}

/** The last revision up to a point, some later ones, and the two selected ones next to it. */
function selectNearbyRevisions(
  all: readonly AttributedRevision[],
  point: HistoryPoint,
  selects: KeyTest = () => true,
): AttributedRevision[] {
  const isSelected = ({ changes }: AttributedRevision): boolean =>
    changes.some(({ key }) => selects(key));
  const start = all.findLastIndex((each) => isAtOrBeforePoint(each, point));
  const kept = all.findLastIndex((each, place) => place <= start && isSelected(each));
  const undone = all.findIndex((each, place) => place > start && isSelected(each));
  const isCounted = (place: number): boolean =>
    place >= start && place < start + maxCountedRevisions;
  return all.filter((_, place) => isCounted(place) || place === kept || place === undone);
}

/**
 * Refuses a time between the beginning of a later generation and its oldest backup. That is a
 * moment, until the generation's early backups and log expire. Its leader reports never do.
 */
async function refuseLaterGeneration(
  bucket: Bucket,
  cluster: ClusterRoster,
  { rank }: BackupInfo,
  at: number,
): Promise<void> {
  const next = { generation: rank.generation + 1, term: 0, index: 0 };
  const [log, ...reports] = await Promise.all([
    listLeaderObjects(bucket, cluster, next, 0),
    ...cluster.roster.map(async ({ name }) => {
      const after = buildLeaderReportPrefix(name, next.generation);
      return (await bucket.list(bucketKeys.leaderReports(name), { after })).objects;
    }),
  ]);
  if (
    log.some(({ committedAt }) => committedAt <= at) ||
    reports.flat().some(({ storedAt = Infinity }) => storedAt <= at)
  ) {
    throw new NonRetryableError(
      `generation ${next.generation} had begun by then, but its oldest backup is newer: choose a time after that backup, or before the generation`,
    );
  }
}

/**
 * The last entry that was known to be committed at a time. Throws if entries are missing that may
 * be older.
 */
export function findLastEntryAtTime(
  backup: RevisionHistory["backup"],
  at: number,
  later: readonly BackupInfo[],
  isTruncated = false,
): number {
  const { end, gap } = findGaplessLog(backup.rank, backup.journal);
  const times = listEntryTimes({ backup, backups: later });
  const { index } = times.findLast((time) => time.at <= at) ?? backup.rank;
  const isWhole = gap === undefined && !isTruncated && !hasNewerBackup(end, later);
  if (index === end.index && !isWhole) throw createMissingLogError(end, at);
  return index;
}

/** Says what can be read of the present generation, whose log is useless before a backup. */
function describeFirstBackup({ backups, cluster }: PointSearch): string {
  const { generation, isImported } = cluster;
  // The advice below is about the cluster that the command runs on.
  if (isImported === true) return "a later generation can be read only from its first backup on";
  const first = backups.findLast(({ rank }) => rank.generation === generation);
  const when =
    first === undefined
      ? "which is not taken yet: wait a minute, or run `etcd-cluster backup create`"
      : `at revision ${first.revision}`;
  return `generation ${generation} can be read only from its first backup on, ${when}. For a revision before that backup, try \`etcd-cluster etcdctl -- get --rev=N KEY\``;
}

function createMissingLogError(end: LogPosition, at: number): NonRetryableError {
  return new NonRetryableError(
    `the bucket lacks the log from entry ${end.index + 1} on, which may be older than ${new Date(at).toISOString()}: choose an earlier time, or a backup`,
  );
}

/** Whether a backup of the same generation is newer than the end of the log. */
export function hasNewerBackup(end: LogPosition, backups: readonly BackupInfo[]): boolean {
  return backups.some(
    ({ rank }) => rank.generation === end.generation && compareLogPositions(rank, end) > 0,
  );
}
