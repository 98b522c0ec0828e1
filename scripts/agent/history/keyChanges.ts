/**
 * Lists who changed which key when. The log archive is read from one backup to the next, so that
 * disk and memory use do not grow with the period.
 */

import {
  createKeyTest,
  type KeySelection,
  type KeyTest,
} from "../../../components/contract/api/keySelection.ts";
import type {
  RestorePointBoundary,
  KeyHistoryEntry,
} from "../../../components/contract/api/pastKeys.ts";
import type { ReplayMismatch } from "../../../components/contract/api/replayMismatch.ts";
import { isBackupTakenBefore } from "../../../components/contract/stored/backupKey.ts";
import type { Bucket } from "../adapters/aws/s3.ts";
import { listBackups } from "../backup/store.ts";
import type { BackupInfo } from "../cluster/backupKey.ts";
import { findGaplessLog, type GaplessLog } from "../cluster/logArchive.ts";
import type { AttributedRevision } from "../cluster/keyHistory.ts";
import { findEndOfNextUpload, listEntryTimes } from "./commitTimes.ts";
import { fetchLaterDatabase, type HistoryWorkDir } from "./laterDatabase.ts";
import { readPeriodFromEtcd } from "./livePeriod.ts";
import { listLogWindow, type ClusterRoster } from "./logWindow.ts";
import { withNewestUsableBackup, readHistory } from "./readHistory.ts";
import type { RevisionHistory } from "./revisionHistory.ts";

/** The period and the keys whose changes `history` lists. */
export type HistoryRequest = KeySelection & {
  /** Start of the period, in milliseconds since 1970. */
  readonly since: number;
  readonly until?: number;
  /** Encoding of the keys and values in the answer; UTF-8 by default. */
  readonly encoding?: "utf8" | "base64";
  /** Whether the answer includes the keys' values. */
  readonly values: boolean;
  /**
   * The live cluster's revision, and a deadline. If the log archive ends before both, its upload is
   * lagging.
   */
  readonly live?: { readonly revision: number; readonly dueAt: number } | undefined;
};

/**
 * A period whose changes cannot be listed, in milliseconds since 1970. Without `to` it lasts until
 * now.
 */
export interface MissingPeriod {
  readonly from: number;
  readonly to?: number;
  /** Set if the bucket has the period's log, but that does not lead to what the cluster had. */
  readonly mismatch?: ReplayMismatch;
}

/** The output of the agent's `history` command. */
export interface HistoryAnswer {
  /** The key changes, oldest first. */
  readonly changes: readonly KeyHistoryEntry[];
  readonly encoding?: "base64";
  /** Number of older changes that did not fit into the answer. */
  readonly omitted: number;
  /** Periods without a usable log, or without a backup for it to start from. Oldest first. */
  readonly missing: readonly MissingPeriod[];
  /**
   * Commit time of the last entry read, or else the newest backup's time; absent without a backup.
   */
  readonly until?: number;
}

/** Limits of one `history` answer: bytes of keys and values, and number of changes. */
const historyAnswerLimits = { bytes: 16 * 2 ** 20, changes: 20_000 } as const;

/**
 * Lists the selected keys' changes since a time, and the periods that the log archive lacks.
 */
export async function listKeyChanges(
  bucket: Bucket,
  cluster: ClusterRoster,
  request: HistoryRequest,
  workDir: HistoryWorkDir,
): Promise<HistoryAnswer> {
  const { since, until: periodEnd = Infinity, encoding = "utf8", values, live } = request;
  const selects = createKeyTest(request);
  const keeps = (key: string): boolean => values && selects(key);
  const sources = {
    bucket,
    cluster,
    workDir,
    backups: await listBackups(bucket, cluster.generation),
  };
  const backups = sources.backups.toReversed();
  // A change can have the very time of the backup that contains it.
  const first = backups.findLastIndex((backup) => isBackupTakenBefore(backup, since - 1));
  const hasStart =
    isBeforeFirstWrite(backups[0]) || backups.some((backup) => isBackupTakenBefore(backup, since));
  const missing: MissingPeriod[] = hasStart ? [] : [getPeriodUntilBackup(backups[0], since)];
  let newest: NewestChanges = { changes: [], bytes: 0, omitted: 0 };
  let until: number | undefined;
  for (let place = Math.max(first, 0); place < backups.length; place += 1) {
    const [start, next] = [backups[place], backups[place + 1]];
    if (start === undefined) break;
    // A backup gets its time when it is saved, so the log after it can begin before that time.
    const continuesLog = backups[place - 1]?.rank.generation === start.rank.generation;
    if (start.takenAt > periodEnd && !continuesLog) break;
    const end = next?.rank.generation === start.rank.generation ? next : undefined;
    if (end?.revision === start.revision) continue;
    // If a backup is damaged, the log is read from an older one.
    const starts = backups
      .slice(0, place + 1)
      .filter(({ rank }) => rank.generation === start.rank.generation)
      .reverse();
    const before = newest;
    const restart = (): void => {
      newest = { ...before, changes: [...before.changes] };
    };
    const revisions = (all: readonly AttributedRevision[]): AttributedRevision[] => {
      for (const each of all) {
        const { revision, at, latestAt = at } = each;
        const { earliestAt = at } = each.first;
        if (revision <= start.revision || latestAt < since || earliestAt > periodEnd) continue;
        for (const change of listRevisionChanges(each, selects)) {
          newest.changes.push(change);
          newest.bytes += countChangeBytes(change);
        }
      }
      dropOldestChanges(newest);
      return [];
    };
    const history = await withNewestUsableBackup(
      starts,
      workDir,
      async (backup): Promise<RevisionHistory> => {
        restart();
        const window = await listLogWindow(bucket, cluster, backup, end?.rank.index ?? Infinity);
        const log = findGaplessLog(backup.rank, window.backup.journal);
        if (log.objects.length > 0 && !breaksOffBefore(since, { backup, log, next: end })) {
          const times = listEntryTimes({ ...window, backups });
          const { index } = times.findLast(({ at }) => at <= periodEnd) ?? backup.rank;
          const upTo = Math.min(window.upTo, findEndOfNextUpload(window.backup, index));
          const needed = { ...window, upTo, backups };
          const filter = { values: keeps, revisions, restart };
          const period = await readPeriodFromEtcd(sources, needed, since, filter);
          if (period !== undefined) return period;
          const database = await fetchLaterDatabase(sources, needed);
          return readHistory(bucket, needed, workDir, filter, database);
        }
        const isPartial = window.hasMore || log.gap !== undefined;
        return {
          backup: window.backup,
          revisions: [],
          lastRevision: backup.revision,
          end: log.end,
          isPartial,
        };
      },
    );
    const findTime = (index: number): number => {
      const times = history ? listEntryTimes({ backup: history.backup, backups }) : [];
      const at = times.findLast((time) => time.index <= index)?.at ?? start.takenAt;
      return start.takenAt > periodEnd ? at : Math.max(start.takenAt, at);
    };
    until = findTime(history?.end.index ?? 0);
    const isDiffering =
      history?.mismatch !== undefined && history.mismatch.agreed.index < history.end.index;
    if (isDiffering) {
      const { agreed, ...mismatch } = history.mismatch;
      const from = Math.max(since, findTime(agreed.index));
      missing.push({ ...getPeriodUntilBackup(next, from), mismatch });
    }
    if (until > periodEnd) break;
    const lastRevision = Math.max(history?.lastRevision ?? 0, start.revision);
    const isBehind = live !== undefined && lastRevision < live.revision && until < live.dueAt;
    // A new generation's first writes precede its first backup, so no backup's log covers them.
    const isWhole =
      next === undefined
        ? history?.isPartial === false && !isBehind && start.rank.generation === cluster.generation
        : lastRevision === end?.revision;
    if (!isWhole && !isDiffering) {
      missing.push(getPeriodUntilBackup(next, Math.max(since, until)));
    }
  }
  return {
    changes: newest.changes.map((change) => encodeChange(change, encoding)),
    ...(encoding === "utf8" ? {} : { encoding }),
    omitted: newest.omitted,
    missing: mergeAdjacentPeriods(missing),
    ...(until === undefined ? {} : { until }),
  };
}

/**
 * Whether a backup's log ends before a time and certainly lacks what followed. Reading it would then
 * find no change, and leave the same period missing.
 */
function breaksOffBefore(
  since: number,
  { backup, log, next }: { backup: BackupInfo; log: GaplessLog; next: BackupInfo | undefined },
): boolean {
  if (log.objects.some(({ committedAt }) => committedAt >= since)) return false;
  if (next === undefined) return log.gap !== undefined;
  // An entry makes at most one revision.
  return backup.revision + log.end.index - backup.rank.index < next.revision;
}

/** A new etcd is at revision 1. */
function isBeforeFirstWrite(backup: BackupInfo | undefined): boolean {
  return backup?.rank.generation === 1 && backup.revision === 1;
}

/** The period from a time until a backup (whose time is truncated to seconds), or until now. */
function getPeriodUntilBackup(backup: BackupInfo | undefined, from: number): MissingPeriod {
  return backup === undefined ? { from } : { from, to: backup.takenAt + 1000 };
}

function mergeAdjacentPeriods(periods: readonly MissingPeriod[]): MissingPeriod[] {
  const all: MissingPeriod[] = [];
  for (const period of periods) {
    const last = all.at(-1);
    const isAlike = (last?.mismatch === undefined) === (period.mismatch === undefined);
    const touching = isAlike && (last?.to ?? -Infinity) >= period.from ? all.pop() : undefined;
    all.push({ ...period, from: (touching ?? period).from });
  }
  return all;
}

/** Lists a revision's changes of the selected keys. Users, keys and values are Latin-1. */
function listRevisionChanges(placed: AttributedRevision, selects: KeyTest): KeyHistoryEntry[] {
  const { revision, at, latestAt, user, cause } = placed;
  const { earliestAt } = placed.first;
  const changes = placed.changes.filter(({ key }) => selects(key));
  return changes.map(({ key, deleted, value }) => {
    // Spreads would take several times as long, for each of millions of changes.
    const change: KeyHistoryEntry = { revision, at, kind: deleted ? "delete" : "put", key };
    if (earliestAt !== undefined) change.earliestAt = earliestAt;
    if (latestAt !== undefined) change.latestAt = latestAt;
    if (cause !== undefined) change.cause = cause;
    if (user !== undefined) change.user = user;
    if (value !== undefined) change.value = value.toString("latin1");
    if (changes.length > 1) change.keyCount = changes.length;
    return change;
  });
}

function encodeChange(
  { key, value, ...rest }: KeyHistoryEntry,
  encoding: BufferEncoding,
): KeyHistoryEntry {
  const encode = (bytes: string): string => Buffer.from(bytes, "latin1").toString(encoding);
  if (rest.user !== undefined) rest.user = Buffer.from(rest.user, "latin1").toString();
  return { ...rest, key: encode(key), ...(value === undefined ? {} : { value: encode(value) }) };
}

/** Finds the last change of a selected key up to a revision, and the first one after it. */
export function findBoundaryChanges(
  revisions: readonly AttributedRevision[],
  revision: number,
  selects: KeyTest,
): RestorePointBoundary {
  const changes = revisions.flatMap((each) => listRevisionChanges(each, selects).slice(0, 1));
  const kept = changes.findLast((each) => each.revision <= revision);
  const undone = changes.find((each) => each.revision > revision);
  return {
    ...(kept && { lastKept: encodeChange(kept, "base64") }),
    ...(undone && { firstUndone: encodeChange(undone, "base64") }),
  };
}

/** The newest changes so far, the size of their keys and values, and the number of older ones. */
interface NewestChanges {
  readonly changes: KeyHistoryEntry[];
  bytes: number;
  omitted: number;
}

const countChangeBytes = ({ key, value = "" }: KeyHistoryEntry): number =>
  key.length + value.length;

/** Drops the oldest changes until the rest fit into one answer. */
function dropOldestChanges(newest: NewestChanges): void {
  const { bytes, changes } = historyAnswerLimits;
  let count = 0;
  for (const change of newest.changes) {
    if (newest.bytes <= bytes && newest.changes.length - count <= changes) break;
    newest.bytes -= countChangeBytes(change);
    count += 1;
  }
  newest.changes.splice(0, count);
  newest.omitted += count;
}
