/**
 * Reads the key changes of a period at the cost of that period. The log is read only between two
 * entries whose revisions are known, and only the revisions between them are taken from etcd.
 */

import { join } from "node:path";

import { verboseLinePrefix } from "../../../components/contract/stored/events.ts";
import { BboltReader } from "../adapters/datadir/bbolt.ts";
import { describeError } from "../adapters/os/log.ts";
import { fetchObjectReadings } from "../archive/download.ts";
import type { LogArchiveObject } from "../cluster/archiveKey.ts";
import type { BackupInfo } from "../cluster/backupKey.ts";
import type { AttributedRevision } from "../cluster/keyHistory.ts";
import { findGaplessLog } from "../cluster/logArchive.ts";
import {
  removeLaterDatabase,
  replayCostInEntries,
  type HistorySources,
  type HistoryWorkDir,
  type LaterDatabase,
} from "./laterDatabase.ts";
import { listBackupsInLog, waitForLogWindow, type LogWindow } from "./logWindow.ts";
import { continueFromDatabase, createReplayCheck } from "./readHistory.ts";
import type { EntryRevision } from "./replayCheck.ts";
import type { HistoryFilter, RevisionHistory } from "./revisionHistory.ts";

/** A busy cluster's readings are often inexact, so this many objects are tried at each end. */
const maxObjectsForReading = 30;

/** Looking up a key's lease takes a call to etcd. */
const maxLeaseLookups = 5000;

/** A database with the revisions that follow an entry of a window's log. */
interface PeriodDatabase extends Pick<LaterDatabase, "file" | "revision" | "window"> {
  readonly start: EntryRevision;
}

type LiveSources = HistorySources & { readonly live: NonNullable<HistoryWorkDir["liveRevisions"]> };

/**
 * Reads a window's changes from shortly before a time on. Undefined if etcd lacks their revisions,
 * if the log does not confirm them, or if a replay is faster.
 */
export async function readPeriodFromEtcd(
  sources: HistorySources,
  window: LogWindow,
  since: number,
  filter: Required<Pick<HistoryFilter, "values" | "revisions" | "restart">>,
): Promise<RevisionHistory | undefined> {
  const { liveRevisions: live, folder, log } = sources.workDir;
  const { generation } = window.backup.rank;
  if (live === undefined || generation !== sources.cluster.generation) return undefined;
  const file = join(folder, "period.db");
  try {
    const period = await savePeriodDatabase({ ...sources, live }, window, since, file);
    if (period === undefined) return undefined;
    const doubtful = new Set<string>();
    const revisions: HistoryFilter["revisions"] = (all) => {
      for (const key of all.flatMap(listKeysOfUnknownLease)) doubtful.add(key);
      if (doubtful.size > maxLeaseLookups) throw new Error("too many leases are unknown");
      return filter.revisions(all);
    };
    const history = await matchPeriod(sources, window, period, { ...filter, revisions });
    if (doubtful.size === 0) return history;
    // A replay knows the leases of only the keys put since the backup, and the answers must match.
    const skipped = { after: window.backup.revision, upTo: period.start.revision };
    const leases = await live.readLeases(doubtful, skipped);
    if (leases.size === 0) return history;
    filter.restart();
    return await matchPeriod(sources, window, period, filter, leases);
  } catch (error) {
    log(`${verboseLinePrefix}reading from the backup on instead: ${describeError(error)}`);
    filter.restart();
    return undefined;
  } finally {
    await removeLaterDatabase(file);
  }
}

async function savePeriodDatabase(
  sources: LiveSources,
  window: LogWindow,
  since: number,
  file: string,
): Promise<PeriodDatabase | undefined> {
  const { bucket, cluster, backups, workDir, live } = sources;
  const { backup } = window;
  const { objects, end: listed, gap } = findGaplessLog(backup.rank, backup.journal);
  const upTo = Math.min(window.upTo, listed.index);
  const earlier = objects.filter(
    ({ rank, committedAt }) => committedAt < since && rank.index <= upTo,
  );
  const start = (await findExactReading(sources, earlier.reverse())) ?? toEntryRevision(backup);
  if (!(await live.hasRevision(start.revision))) return undefined;
  const next = listBackupsInLog({ backup, backups })
    .map(toEntryRevision)
    .findLast(({ index }) => index >= upTo);
  const later = objects.filter(({ rank }) => rank.index >= upTo);
  const end = next?.index === upTo ? next : ((await findExactReading(sources, later)) ?? next);
  // The log would have to confirm all of etcd's revisions.
  if (end === undefined && gap !== undefined) return undefined;
  const entries = (end?.index ?? workDir.liveReading?.index ?? upTo) - start.index;
  if (entries > replayCostInEntries * (upTo - backup.rank.index)) return undefined;
  workDir.progress?.("reading the revisions of the period");
  const newest = await live.save({ after: start.revision, upTo: end?.revision ?? Infinity }, file);
  if (end !== undefined) {
    return { file, start, revision: end.revision, window: { ...window, upTo: end.index } };
  }
  // etcd may not have saved the index of its last entries, if they changed nothing.
  const last = Math.max(upTo, newest.index);
  const whole = await waitForLogWindow(bucket, cluster, backup, last, live.uploadSeconds);
  return { file, start, revision: newest.revision, window: whole };
}

function toEntryRevision({ rank, revision }: BackupInfo): EntryRevision {
  return { index: rank.index, revision };
}

/** The last entry of the first of these objects whose reading leaves only one revision. */
async function findExactReading(
  { bucket, workDir }: HistorySources,
  objects: readonly LogArchiveObject[],
): Promise<EntryRevision | undefined> {
  for (const object of objects.slice(0, maxObjectsForReading)) {
    const readings = await fetchObjectReadings(bucket, object, join(workDir.folder, "piece"));
    const exact = readings.find(
      ({ index, min, max }) => index === object.rank.index && min === max,
    );
    if (exact !== undefined) return { index: exact.index, revision: exact.min };
  }
  return undefined;
}

/** Throws unless the log confirms every revision, and every reading agrees with them. */
async function matchPeriod(
  { bucket, workDir }: HistorySources,
  window: LogWindow,
  { file, start, ...later }: PeriodDatabase,
  filter: HistoryFilter,
  leases: ReadonlyMap<string, bigint> = new Map(),
): Promise<RevisionHistory> {
  const check = createReplayCheck(window, workDir, start);
  const end = { ...window.backup.rank, index: start.index };
  const before = { revisions: [], lastRevision: start.revision, end };
  const history = await BboltReader.with(file, (bolt) =>
    continueFromDatabase(bucket, before, workDir, filter, { window, later, bolt, check, leases }),
  );
  const mismatch = check.findMismatch(history.end.index);
  if (mismatch !== undefined) throw new Error(`the revisions differ at entry ${mismatch.index}`);
  return history;
}

/** Deleted keys whose lease could tell which of several requests has made their revision. */
function listKeysOfUnknownLease({ first, last, changes }: AttributedRevision): string[] {
  if (first === last) return [];
  const unknown = changes.filter(({ deleted, lease }) => deleted && lease === undefined);
  return unknown.map(({ key }) => key);
}
