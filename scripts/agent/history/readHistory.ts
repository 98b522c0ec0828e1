/**
 * Reads the history of keys. The log archive has each request's user and time, but not its outcome.
 * That comes from a later database, or, for what is compacted there, from a replay.
 */

import { rename, rm } from "node:fs/promises";
import { join } from "node:path";

import type { Bucket } from "../adapters/aws/s3.ts";
import { BboltReader } from "../adapters/datadir/bbolt.ts";
import { readRevisionsAfter, streamRevisionsAfter } from "../adapters/datadir/revisions.ts";
import type { RawRaftEntry } from "../adapters/datadir/wal/entries.ts";
import {
  toCompactionEntry,
  parseEntryRequest,
  type RaftEntryRequest,
} from "../adapters/datadir/wal/request.ts";
import { addArchivedEntries } from "../archive/download.ts";
import { recoverFromArchive, type ReplayWorkDir } from "../archive/replay.ts";
import { findNewestRestorableBackup } from "../backup/store.ts";
import type { BackupInfo } from "../cluster/backupKey.ts";
import {
  matchRevisionsToRequests,
  type AttributedRevision,
  type LoggedRequest,
} from "../cluster/keyHistory.ts";
import { listCommitTimes, findGaplessLog } from "../cluster/logArchive.ts";
import type { LogPosition } from "../cluster/logPosition.ts";
import { RevisionMatcher } from "../cluster/revisionMatcher.ts";
import {
  discardLaterDatabase,
  getReplayedPartPath,
  removeLaterDatabase,
  type LaterDatabase,
} from "./laterDatabase.ts";
import type { LogWindow } from "./logWindow.ts";

/** The revisions that the log archive adds to a backup. */
export interface RevisionHistory {
  readonly backup: LogWindow["backup"];
  /** The revisions that passed the filter, in log order. */
  readonly revisions: readonly AttributedRevision[];
  /** The revision after the last entry that was read. */
  readonly lastRevision: number;
  /** Position of the last log entry that was read. */
  readonly end: LogPosition;
  /** Whether the bucket is known to have later entries, or objects that were not listed. */
  readonly isPartial: boolean;
  /** The later database's file, and the revision after which the log has confirmed its changes. */
  readonly confirmed?: { readonly file: string; readonly after: number };
}

/** Selects which revisions and values are kept in memory while the history is read. */
export interface HistoryFilter {
  /** Whether to keep the values of a key. */
  readonly values?: (key: string) => boolean;
  /** Filters the revisions kept so far together with the next batch's. By default all are kept. */
  readonly revisions?: (all: readonly AttributedRevision[]) => readonly AttributedRevision[];
  /** Called when the revisions that were passed so far are void, and the reading starts again. */
  readonly restart?: () => void;
  readonly portionEntries?: number;
}

/** Only one batch's requests and revisions are in memory at a time. */
const historyBatchLimits = { portionBytes: 32 * 2 ** 20, portionEntries: 100_000 } as const;

/** A batch that is matched with a later database is small, so that its objects die young. */
const matchBatchLimits = { bytes: 2 ** 20, entries: 1000 } as const;

/** After so many batches without an unambiguous revision, only a replay fits into memory. */
const maxAmbiguousBatches = 32;

const progressIntervalMs = 2000;

/** Reads the key changes in a window of the log archive. */
export async function readHistory(
  bucket: Bucket,
  window: LogWindow,
  workDir: ReplayWorkDir,
  filter: HistoryFilter = {},
  later?: LaterDatabase,
): Promise<RevisionHistory> {
  if (later === undefined) return replayHistory(bucket, window, workDir, filter);
  const { backup } = window;
  try {
    const replayed =
      later.compactRevision > backup.revision
        ? await replayHistory(bucket, window, workDir, filter, later)
        : {
            backup,
            revisions: [],
            lastRevision: backup.revision,
            end: backup.rank,
            isPartial: true,
          };
    if (replayed.lastRevision < later.compactRevision) {
      await removeLaterDatabase(later.file);
      return replayed;
    }
    return await BboltReader.with(later.file, async (bolt) =>
      continueFromDatabase(bucket, replayed, workDir, filter, { window, later, bolt }),
    );
  } catch (error) {
    await discardLaterDatabase(later.file, workDir, error);
    filter.restart?.();
    return replayHistory(bucket, window, workDir, filter);
  }
}

/**
 * Has a sandboxed etcd apply the log, or only the batches that a later database lacks. Revisions
 * are read after each batch, and compactions are capped at the last revision read, so that none is
 * compacted unread.
 */
async function replayHistory(
  bucket: Bucket,
  window: LogWindow,
  workDir: ReplayWorkDir,
  {
    values,
    revisions: keep = (all) => all,
    portionEntries = historyBatchLimits.portionEntries,
  }: HistoryFilter,
  later?: LaterDatabase,
): Promise<RevisionHistory> {
  const { backup, upTo } = window;
  const requests: LoggedRequest[] = [];
  let revisions: readonly AttributedRevision[] = [];
  let lastRevision = backup.revision;
  const afterPortion = async (database: string, index: number): Promise<void> => {
    const changed = await readRevisionsAfter(database, lastRevision, values);
    const applied = requests.splice(0, requests.findLastIndex((each) => each.index <= index) + 1);
    revisions = keep(revisions.concat(matchRevisionsToRequests(changed, applied)));
    lastRevision = changed.at(-1)?.revision ?? lastRevision;
  };
  const parseRequest = createRequestParser(backup);
  const pruning = { ...workDir, prunes: true };
  const { end, recovered } = await recoverFromArchive(bucket, backup, backup.rank, pruning, {
    ...historyBatchLimits,
    portionEntries,
    afterPortion,
    upTo: Math.min(upTo, findGaplessLog(backup.rank, backup.journal).end.index),
    acceptsShortLog: true,
    isDone: () => lastRevision >= (later?.compactRevision ?? Infinity),
    each: (entry) => {
      const request = parseRequest(entry);
      if (request.effects.length > 0) requests.push(request);
      const isCapped = request.compacts !== undefined && request.compacts > lastRevision;
      return isCapped ? toCompactionEntry(entry, BigInt(lastRevision)) : entry;
    },
  });
  if (recovered === undefined) throw new Error(`${backup.key} was not read`);
  await (later ? rename(recovered.file, getReplayedPartPath(later.file)) : rm(recovered.file));
  return { backup, revisions, lastRevision, end, isPartial: hasLogAfter(window, end) };
}

/**
 * Completes a window's history with a later database's revisions. The log is matched up to that
 * database's last entry, the only one whose revision is known. Throws unless the revisions have no
 * gap, and the log has a request for each: the database is then damaged, or not from this log.
 */
async function continueFromDatabase(
  bucket: Bucket,
  before: RevisionHistory,
  { folder, log, progress }: ReplayWorkDir,
  {
    values,
    revisions: keep = (all) => all,
    portionEntries = matchBatchLimits.entries,
  }: HistoryFilter,
  { window, later, bolt }: Readonly<{ window: LogWindow; later: LaterDatabase; bolt: BboltReader }>,
): Promise<RevisionHistory> {
  const { backup, upTo } = later.window;
  const listed = findGaplessLog(backup.rank, window.backup.journal).end;
  const end = { ...listed, index: Math.min(listed.index, window.upTo) };
  let { revisions, lastRevision } = before;
  const addBatch = (batch: readonly AttributedRevision[]): void => {
    const inWindow = batch.filter(({ first }) => first.index <= end.index);
    const newest = inWindow.at(-1);
    if (newest === undefined) return;
    if (newest.last.index > end.index)
      throw new Error(`revision ${newest.revision} may be from after the period`);
    revisions = keep(revisions.concat(inWindow));
    lastRevision = newest.revision;
  };
  let matched = lastRevision;
  const stored = streamRevisionsAfter(bolt, lastRevision, values);
  let next = (await stored.next()).value;
  const [matcher, parseRequest] = [new RevisionMatcher(), createRequestParser(backup)];
  let [entries, bytes, batches, reportedAt] = [0, 0, 1, 0];
  const sink = {
    index: BigInt(before.end.index),
    async add(entry: RawRaftEntry): Promise<void> {
      sink.index = entry.index;
      const request = parseRequest(entry);
      if (request.effects.length === 0) return;
      if (matcher.addRequest(request, next)) {
        matched += 1;
        if (next?.revision !== matched) throw new Error(`it lacks revision ${matched}`);
        next = (await stored.next()).value;
      }
      entries += 1;
      bytes += entry.data.length;
      if (entries < batches * portionEntries && bytes < batches * matchBatchLimits.bytes) return;
      const batch = matcher.takeBatch(false);
      if (batch.length > 0) [entries, bytes, batches] = [0, 0, 1];
      else batches *= 2;
      if (batches > maxAmbiguousBatches) throw new Error("too many requests are alike");
      addBatch(batch);
      if (Date.now() - reportedAt < progressIntervalMs) return;
      reportedAt = Date.now();
      const start = backup.rank.index;
      progress?.(`${request.index - start} of ${upTo - start} entries of the log are read`);
    },
  };
  const known = { start: { ...backup.rank, index: before.end.index }, objects: backup.journal };
  const read = await addArchivedEntries(bucket, known, sink, join(folder, "piece"), { upTo });
  if (read.end.index < upTo || matched !== later.revision) {
    throw new Error(`the log accounts for its revisions only up to ${matched}`);
  }
  addBatch(matcher.takeBatch(true));
  for (const problem of read.problems) log(problem);
  const confirmed = { file: later.file, after: before.lastRevision };
  const isPartial = hasLogAfter(window, end);
  return { backup: window.backup, revisions, lastRevision, end, isPartial, confirmed };
}

/** Returns a parser that adds each request's commit time. It has to get the entries in order. */
function createRequestParser({
  rank,
  journal,
}: LogWindow["backup"]): (
  entry: RawRaftEntry,
) => LoggedRequest & Pick<RaftEntryRequest, "compacts"> {
  const times = listCommitTimes(rank, journal);
  let place = 0;
  return (entry) => {
    const index = Number(entry.index);
    while ((times[place]?.index ?? Infinity) < index) place += 1;
    const at = times[place]?.at;
    if (at === undefined) throw new Error(`entry ${index} is beyond the listed log`);
    // The fields are named one by one, because a spread takes longer than parsing the request.
    const { user, authRevision, isTransaction, effects, compacts } = parseEntryRequest(entry);
    return { index, at, user, authRevision, isTransaction, effects, compacts };
  };
}

function hasLogAfter({ backup, hasMore }: LogWindow, { index }: LogPosition): boolean {
  const { gap, end } = findGaplessLog(backup.rank, backup.journal);
  return hasMore || gap !== undefined || end.index > index;
}

/** The revision after an entry, from the revisions around it; undefined if that is ambiguous. */
export function findRevisionAtEntry(
  { backup, revisions }: RevisionHistory,
  index: number,
): number | undefined {
  if (revisions.some(({ first, last }) => first.index <= index && index < last.index))
    return undefined;
  return revisions.findLast(({ last }) => last.index <= index)?.revision ?? backup.revision;
}

/** Runs `read` with the newest undamaged backup; undefined if all backups are damaged. */
export async function withNewestUsableBackup<T>(
  newestFirst: readonly BackupInfo[],
  { log }: ReplayWorkDir,
  read: (backup: BackupInfo) => Promise<T>,
): Promise<T | undefined> {
  const { found, corrupt } = await findNewestRestorableBackup(newestFirst, read);
  for (const { key, reason } of corrupt) log(`${key} is not a usable backup: ${reason}`);
  return found?.result;
}
