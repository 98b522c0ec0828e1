/**
 * Reads the history of keys. The log archive has each request's user and time, but not its outcome.
 * That comes from a later database, or, for what is compacted there, from a replay.
 */

import { join } from "node:path";

import type { Bucket } from "../adapters/aws/s3.ts";
import { BboltReader } from "../adapters/datadir/bbolt.ts";
import { readSelectedKeys, streamRevisionsAfter } from "../adapters/datadir/revisions.ts";
import type { RawRaftEntry } from "../adapters/datadir/wal/entries.ts";
import { addArchivedEntries } from "../archive/download.ts";
import type { ReplayWorkDir } from "../archive/replay.ts";
import { fetchBackup, findNewestRestorableBackup } from "../backup/store.ts";
import type { BackupInfo } from "../cluster/backupKey.ts";
import {
  keepsValueOrLease,
  type AttributedRevision,
  type RevisionChanges,
} from "../cluster/keyHistory.ts";
import { findGaplessLog } from "../cluster/logArchive.ts";
import { RevisionMatcher } from "../cluster/revisionMatcher.ts";
import { listBackupReadings, type RevisionReading } from "../cluster/revisionReadings.ts";
import { confirmDeletions, readDeletedKeyLeases, type DeletedKeyLeases } from "./deletedKeys.ts";
import {
  discardLaterDatabase,
  getEarlierBackupPath,
  removeLaterDatabase,
  type HistoryWorkDir,
  type LaterDatabase,
} from "./laterDatabase.ts";
import { listBackupsInLog, type LogWindow } from "./logWindow.ts";
import { ReplayCheck, type EntryRevision } from "./replayCheck.ts";
import { replayHistory } from "./replayHistory.ts";
import {
  createRequestParser,
  findRevisionAtPoint,
  hasLogAfter,
  type HistoryFilter,
  type RevisionHistory,
} from "./revisionHistory.ts";

/** A batch that is matched with a later database is small, so that its objects die young. */
const matchBatchLimits = { bytes: 2 ** 20, entries: 1000 } as const;

/** After so many batches without an unambiguous revision, only a replay fits into memory. */
const maxAmbiguousBatches = 32;

const progressIntervalMs = 2000;

/**
 * Reads the key changes in a window of the log archive, and checks them against the revisions that
 * the cluster had. For a filter with a point, `later` must have every revision since the backup.
 */
export async function readHistory(
  bucket: Bucket,
  window: LogWindow,
  workDir: HistoryWorkDir,
  filter: HistoryFilter = {},
  later?: LaterDatabase,
): Promise<RevisionHistory> {
  const found = later && (await readWithLaterDatabase(bucket, window, workDir, filter, later));
  if (found !== undefined) return found;
  const check = createReplayCheck(window, workDir);
  const history = await replayHistory(bucket, window, workDir, filter, { check });
  return { ...history, mismatch: check.findMismatch(history.end.index) };
}

/** Starts a check with the readings that are not in the log: the backups', and the live one. */
export function createReplayCheck(
  window: LogWindow,
  { liveReading }: HistoryWorkDir,
  start: EntryRevision = { index: window.backup.rank.index, revision: window.backup.revision },
): ReplayCheck {
  const { rank } = window.backup;
  const backups = listBackupsInLog(window);
  const check = new ReplayCheck(start);
  for (const reading of listBackupReadings(backups, rank.generation)) check.addReading(reading);
  if (liveReading?.generation === rank.generation) check.addReading(liveReading);
  return check;
}

/**
 * Undefined if the log does not confirm the database. Of the keys at a point, it supplies only the
 * changes: an older value may have gone wrong on that one member, and a revert would write it to
 * all.
 */
async function readWithLaterDatabase(
  bucket: Bucket,
  window: LogWindow,
  workDir: HistoryWorkDir,
  filter: HistoryFilter,
  later: LaterDatabase,
): Promise<RevisionHistory | undefined> {
  const { backup } = window;
  const { point, selects } = filter;
  const earlier = getEarlierBackupPath(later.file);
  const check = createReplayCheck(window, workDir);
  const read = async (): Promise<RevisionHistory> => {
    const untilRevision = later.compactRevision;
    const replayed =
      untilRevision > backup.revision
        ? await replayHistory(bucket, window, workDir, filter, { check, untilRevision })
        : {
            backup,
            revisions: [],
            lastRevision: backup.revision,
            end: backup.rank,
            isPartial: true,
          };
    if (replayed.lastRevision < untilRevision) return replayed;
    const history = await BboltReader.with(later.file, async (bolt) => {
      const deleted =
        selects === undefined
          ? undefined
          : await readDeletedKeyLeases(earlier, bolt, backup.revision);
      const source = { window, later, bolt, check, deleted };
      return continueFromDatabase(bucket, replayed, workDir, filter, source);
    });
    const revision = findRevisionAtPoint(history, history.end.index, point);
    return revision === undefined ? history : { ...history, state: { revision, keys: [] } };
  };
  try {
    if (selects !== undefined) {
      await workDir.checkRoom?.(backup, 0);
      await fetchBackup(bucket, backup, earlier, workDir.etcdFolder);
    }
    const history = await read().catch(async (error: unknown) => {
      await discardLaterDatabase(later.file, workDir, error);
      filter.restart?.();
      return undefined;
    });
    if (history === undefined) return undefined;
    const checked = { ...history, mismatch: check.findMismatch(history.end.index) };
    if (selects === undefined || history.state === undefined) return checked;
    const { revision } = history.state;
    const overlay = { file: later.file, after: backup.revision };
    const keys = await readSelectedKeys(earlier, selects, revision, overlay);
    return { ...checked, state: { revision, keys } };
  } finally {
    await removeLaterDatabase(later.file);
  }
}

/** An open later database, and what its revisions are checked with. */
interface DatabaseSource {
  readonly window: LogWindow;
  readonly later: Pick<LaterDatabase, "revision" | "window">;
  readonly bolt: BboltReader;
  readonly check: ReplayCheck;
  /** Set if the deletions are confirmed too. */
  readonly deleted?: DeletedKeyLeases | undefined;
  /** Leases that keys had before the first revision that is read. */
  readonly leases?: ReadonlyMap<string, bigint>;
}

/**
 * Completes a window's history with a later database's revisions. The log is matched up to that
 * database's last entry, the only one whose revision is known. Throws unless the revisions have no
 * gap, and the log has a request for each: the database is then damaged, or not from this log.
 */
export async function continueFromDatabase(
  bucket: Bucket,
  before: Pick<RevisionHistory, "revisions" | "lastRevision" | "end">,
  { folder, log, progress }: ReplayWorkDir,
  {
    values,
    revisions: keep = (all) => all,
    portionEntries = matchBatchLimits.entries,
  }: HistoryFilter,
  { window, later, bolt, check, deleted, leases }: DatabaseSource,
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
    if (inWindow.some(({ first, last }) => keepsValueOrLease(first) || keepsValueOrLease(last)))
      throw new Error("the log lacks the value or the lease of a put");
    check.addRevisions(inWindow);
    revisions = keep(revisions.concat(inWindow));
    lastRevision = newest.revision;
  };
  let matched = lastRevision;
  const stored = streamRevisionsAfter(bolt, lastRevision, values, leases);
  const confirm = (changes: RevisionChanges | undefined): RevisionChanges | undefined =>
    changes && deleted ? confirmDeletions(changes, deleted) : changes;
  let next = confirm((await stored.next()).value);
  const matcher = new RevisionMatcher();
  const parseRequest = createRequestParser({ ...window, backup });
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
        next = confirm((await stored.next()).value);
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
      const start = before.end.index;
      progress?.(`${request.index - start} of ${upTo - start} entries of the log are read`);
    },
  };
  const known = { start: { ...backup.rank, index: before.end.index }, objects: backup.journal };
  const onReading = (reading: RevisionReading): void => {
    check.addReading(reading);
  };
  const part = { upTo, onReading };
  const read = await addArchivedEntries(bucket, known, sink, join(folder, "piece"), part);
  if (read.end.index < upTo || matched !== later.revision) {
    throw new Error(`the log accounts for its revisions only up to ${matched}`);
  }
  addBatch(matcher.takeBatch(true));
  for (const problem of read.problems) log(problem);
  const isPartial = hasLogAfter(window, end);
  return { backup: window.backup, revisions, lastRevision, end, isPartial };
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
