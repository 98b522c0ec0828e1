/**
 * Finds a database that already holds the revisions of a part of the log archive, so that they need
 * no replay: a later backup, or this machine's etcd.
 */

import { rm } from "node:fs/promises";
import { join } from "node:path";

import { verboseLinePrefix } from "../../../components/contract/stored/events.ts";
import type { Bucket } from "../adapters/aws/s3.ts";
import { BboltReader } from "../adapters/datadir/bbolt.ts";
import { readCompaction, readDatabase } from "../adapters/datadir/database.ts";
import type { LiveRevisions } from "../adapters/etcd/liveRevisions.ts";
import { describeError } from "../adapters/os/log.ts";
import type { ReplayWorkDir } from "../archive/replay.ts";
import type { BackupInfo } from "../cluster/backupKey.ts";
import { findGaplessLog, sumArchivedLogBytes } from "../cluster/logArchive.ts";
import type { RevisionReading } from "../cluster/revisionReadings.ts";
import { waitForLogWindow, type ClusterRoster, type LogWindow } from "./logWindow.ts";

/** The running etcd of a follower. */
export interface LiveDatabase {
  /** Its last applied entry when the command began. */
  readonly index: number;
  /** How long the log archive may need to catch up with a snapshot. */
  readonly uploadSeconds: number;
  /** Whether it is known to have a revision, which is then not compacted. */
  readonly hasRevision?: (revision: number) => Promise<boolean>;
  /** Saves a snapshot with every entry that was committed before the call. */
  readonly saveSnapshot: (file: string) => Promise<void>;
}

export interface HistoryWorkDir extends ReplayWorkDir {
  readonly live?: LiveDatabase | undefined;
  /** This machine's etcd, as a source of only the revisions that are needed. */
  readonly liveRevisions?: (LiveRevisions & Pick<LiveDatabase, "uploadSeconds">) | undefined;
  /** The revision of this machine's etcd when the command began, and its data's generation. */
  readonly liveReading?: (RevisionReading & { readonly generation: number }) | undefined;
  /** A shorter log is replayed, which is as fast as getting another database. */
  readonly minLogBytes?: number;
}

/** Where the past is read from. */
export interface HistorySources {
  readonly bucket: Bucket;
  readonly cluster: ClusterRoster;
  /** All backups, newest first. */
  readonly backups: readonly BackupInfo[];
  readonly workDir: HistoryWorkDir;
}

export interface LaterDatabase {
  /** The file in the work folder. The next search replaces it. */
  readonly file: string;
  readonly revision: number;
  /** The file has every change after this revision. */
  readonly compactRevision: number;
  /** The log from the earlier backup to the database's last entry. */
  readonly window: LogWindow;
}

const defaultMinLogBytes = 2 * 2 ** 20;

/** Replaying an entry takes about as long as matching this many with a database's revisions. */
export const replayCostInEntries = 3;

/** From this ratio of a backup to its log on, a replay or a snapshot is mostly work on old data. */
const minBackupToLogRatio = 8;

/** Rather than wait longer for the upload of etcd's newest entries, a short log is replayed. */
const shortLogUploadSeconds = 5;

const getLaterDatabasePath = (folder: string): string => join(folder, "later.db");

/**
 * Copies only the revisions since a large backup from this machine's etcd. Undefined if it lacks
 * any of them, or if they are not much smaller than the backup.
 */
export async function fetchRevisionsSinceBackup(
  { bucket, cluster, workDir }: HistorySources,
  { backup, upTo }: LogWindow,
): Promise<LaterDatabase | undefined> {
  const { liveRevisions: live, liveReading, minLogBytes = defaultMinLogBytes } = workDir;
  const { generation, index: start } = backup.rank;
  if (live === undefined || liveReading?.generation !== generation) return undefined;
  const end = Math.min(upTo, findGaplessLog(backup.rank, backup.journal).end.index);
  if (liveReading.index - start > replayCostInEntries * (end - start)) return undefined;
  const logBytes = sumArchivedLogBytes(backup.rank, backup.journal, end);
  const file = getLaterDatabasePath(workDir.folder);
  try {
    const { bytes } = await bucket.head(backup.key);
    if (bytes < minBackupToLogRatio * Math.max(logBytes, minLogBytes)) return undefined;
    if (!(await live.hasRevision(backup.revision))) return undefined;
    workDir.progress?.("reading the revisions since the backup");
    await removeLaterDatabase(file);
    const { index, revision } = await live.save({ after: backup.revision, upTo: Infinity }, file);
    const seconds = logBytes < minLogBytes ? shortLogUploadSeconds : live.uploadSeconds;
    // etcd may not have saved the index of its last entries, if they changed nothing.
    const window = await waitForLogWindow(bucket, cluster, backup, Math.max(end, index), seconds);
    return { file, revision, compactRevision: backup.revision, window };
  } catch (error) {
    await discardLaterDatabase(file, workDir, error);
    return undefined;
  }
}

/**
 * Fetches the oldest database that covers a window; undefined if a replay is the better way.
 *
 * @param needsAllRevisions rejects a database that has compacted any revision since the backup
 */
export async function fetchLaterDatabase(
  { bucket, cluster, backups, workDir }: HistorySources,
  { backup, upTo }: LogWindow,
  needsAllRevisions = false,
): Promise<LaterDatabase | undefined> {
  const { folder, minLogBytes = defaultMinLogBytes } = workDir;
  const { generation, index: start } = backup.rank;
  const file = getLaterDatabasePath(folder);
  await removeLaterDatabase(file);
  const end = Math.min(upTo, findGaplessLog(backup.rank, backup.journal).end.index);
  const next = backups.findLast(({ rank }) => rank.generation === generation && rank.index >= end);
  const live = next === undefined && generation === cluster.generation ? workDir.live : undefined;
  const entries = (next?.rank.index ?? live?.index ?? Infinity) - start;
  const isShort = sumArchivedLogBytes(backup.rank, backup.journal, end) < minLogBytes;
  if (isShort || entries > replayCostInEntries * (end - start)) return undefined;
  if (needsAllRevisions && (await live?.hasRevision?.(backup.revision)) === false) return undefined;
  try {
    workDir.progress?.(next === undefined ? "taking a snapshot" : "fetching the next backup");
    if (next === undefined) await live?.saveSnapshot(file);
    else {
      await workDir.checkRoom?.(next, 0);
      await bucket.download(next.key, next.sha256, file);
    }
    const { consistentIndex, revision = 1n } = await readDatabase(file);
    if (
      next &&
      (next.rank.index !== Number(consistentIndex) || next.revision !== Number(revision))
    ) {
      throw new Error(`${next.key} does not match its name`);
    }
    const { compactRevision } = await BboltReader.with(file, readCompaction);
    // An entry makes at most one revision.
    const useless = backup.revision + (needsAllRevisions ? 1 : end - start);
    if (compactRevision >= useless) throw new Error("it is compacted");
    // etcd may not have saved the index of its last entries, if they changed nothing.
    const last = Math.max(end, Number(consistentIndex));
    const window = await waitForLogWindow(bucket, cluster, backup, last, live?.uploadSeconds ?? 0);
    return { file, revision: Number(revision), compactRevision, window };
  } catch (error) {
    await discardLaterDatabase(file, workDir, error);
    return undefined;
  }
}

/** Frees a later database's disk space for the replay that takes its place. */
export async function discardLaterDatabase(
  file: string,
  { log }: ReplayWorkDir,
  reason: unknown,
): Promise<void> {
  log(`${verboseLinePrefix}replaying instead of using a later database: ${describeError(reason)}`);
  await removeLaterDatabase(file);
}

/** Where the backup is kept that a later database continues. */
export const getEarlierBackupPath = (file: string): string => `${file}.earlier`;

/** Also removes what an interrupted snapshot or download has left. */
export async function removeLaterDatabase(file: string): Promise<void> {
  for (const each of [file, getEarlierBackupPath(file), `${file}.part`, `${file}.new`])
    await rm(each, { force: true });
}
