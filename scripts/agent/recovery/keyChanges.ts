/** Lists who changed which key when. The log is read from one backup to the next, so that room and memory do not grow with the period. */

import type { Bucket } from "../adapters/aws/s3.ts";
import { listBackups } from "../backup/store.ts";
import { isTakenBefore, type Backup } from "../cluster/backupKey.ts";
import { commitTimes, unbrokenLog } from "../cluster/logArchive.ts";
import type { PlacedRevision } from "../cluster/keyHistory.ts";
import type { Workshop } from "./fromArchive.ts";
import {
  afterUsableBackup,
  readHistory,
  windowUpTo,
  type Cluster,
  type History,
} from "./history.ts";

/** Which changes to list. */
export interface HistoryRequest {
  /** In milliseconds since 1970. */
  readonly since: number;
  readonly prefix: string;
  /** Whether to include the values. */
  readonly values: boolean;
  /** The live cluster's revision, and a time: if the log ends before both, its upload is behind. */
  readonly live?: { readonly revision: number; readonly dueAt: number } | undefined;
}

/** A change of a key, as `history` prints it. */
export interface PrintedChange {
  readonly revision: number;
  /** When it was known to be committed, in milliseconds since 1970, by the leader's clock. */
  readonly at: number;
  readonly user?: string;
  readonly kind: "put" | "delete";
  readonly key: string;
  readonly value?: string;
}

/** A period whose changes cannot be listed, in milliseconds since 1970. Without `to` it lasts until now. */
export interface MissingPeriod {
  readonly from: number;
  readonly to?: number;
}

/** What `history` prints. */
export interface HistoryAnswer {
  /** Oldest first. */
  readonly changes: readonly PrintedChange[];
  /** Number of older changes that did not fit. */
  readonly omitted: number;
  /** Periods for which the bucket lacks the log, or a backup for it to start from. Oldest first. */
  readonly missing: readonly MissingPeriod[];
  /** The time of the last entry that was read, or else of the newest backup; absent without a backup. */
  readonly until?: number;
}

/** Limits of one answer: characters of keys and values, and changes. */
const most = { characters: 16 * 2 ** 20, changes: 20_000 } as const;

/** Lists the changes under a prefix since a time, and the periods about which the bucket says nothing. */
export async function keyChanges(
  bucket: Bucket,
  cluster: Cluster,
  request: HistoryRequest,
  workshop: Workshop,
): Promise<HistoryAnswer> {
  const { since, values, live } = request;
  const prefix = Buffer.from(request.prefix).toString("latin1");
  const keeps = (key: string): boolean => values && key.startsWith(prefix);
  const backups = (await listBackups(bucket, cluster.generation)).reverse();
  const first = backups.findLastIndex((backup) => isTakenBefore(backup, since));
  const missing: MissingPeriod[] = first < 0 ? [periodBefore(backups[0], since)] : [];
  let changes: PrintedChange[] = [];
  let omitted = 0;
  let until: number | undefined;
  for (let place = Math.max(first, 0); place < backups.length; place += 1) {
    const [start, next] = [backups[place], backups[place + 1]];
    if (start === undefined) break;
    const end = next?.rank.generation === start.rank.generation ? next : undefined;
    if (end?.revision === start.revision) continue;
    // If a backup is damaged, the log is read from an older one.
    const starts = backups
      .slice(0, place + 1)
      .filter(({ rank }) => rank.generation === start.rank.generation)
      .reverse();
    let read = { changes, omitted };
    const revisions = (all: readonly PlacedRevision[]): PlacedRevision[] => {
      const fresh = all.filter(({ revision }) => revision > start.revision);
      const found = read.changes.concat(fresh.flatMap((each) => printed(each, prefix, since)));
      const newest = newestOf(found);
      read = { changes: newest, omitted: read.omitted + found.length - newest.length };
      return [];
    };
    const before = read;
    const history = await afterUsableBackup(starts, workshop, async (backup): Promise<History> => {
      read = before;
      const window = await windowUpTo(bucket, cluster, backup, end?.rank.index ?? Infinity);
      const { objects, gap } = unbrokenLog(backup.rank, window.backup.journal);
      if (objects.length > 0)
        return readHistory(bucket, window, workshop, { values: keeps, revisions });
      const isPartial = window.hasMore || gap !== undefined;
      const { rank, revision } = backup;
      return { backup: window.backup, revisions: [], lastRevision: revision, end: rank, isPartial };
    });
    ({ changes, omitted } = read);
    until = Math.max(start.takenAt, (history && lastCommitTime(history)) ?? 0);
    const lastRevision = Math.max(history?.lastRevision ?? 0, start.revision);
    const isBehind = live !== undefined && lastRevision < live.revision && until < live.dueAt;
    // Between two generations, the first writes of the later one are in no backup's log.
    const isWhole =
      next === undefined
        ? history?.isPartial === false && !isBehind && start.rank.generation === cluster.generation
        : lastRevision === end?.revision;
    if (!isWhole) {
      missing.push(periodBefore(next, Math.max(since, until)));
    }
  }
  return { changes, omitted, missing: joined(missing), ...(until === undefined ? {} : { until }) };
}

/** The period from a time to a backup, whose key has whole seconds, or until now. */
function periodBefore(backup: Backup | undefined, from: number): MissingPeriod {
  return backup === undefined ? { from } : { from, to: backup.takenAt + 1000 };
}

/** Joins periods that touch. */
function joined(periods: readonly MissingPeriod[]): MissingPeriod[] {
  const all: MissingPeriod[] = [];
  for (const period of periods) {
    const touching = (all.at(-1)?.to ?? -Infinity) >= period.from ? all.pop() : undefined;
    all.push({ ...period, from: (touching ?? period).from });
  }
  return all;
}

function lastCommitTime({ backup, end }: History): number | undefined {
  return commitTimes(backup.rank, backup.journal).findLast(({ index }) => index <= end.index)?.at;
}

const textOf = (bytes: string): string => Buffer.from(bytes, "latin1").toString();

/** The changes of a revision under a prefix, which is a string of bytes. */
function printed(
  { revision, last: { at }, user, changes }: PlacedRevision,
  prefix: string,
  since: number,
): PrintedChange[] {
  return changes
    .filter(({ key }) => at >= since && key.startsWith(prefix))
    .map(({ key, deleted, value }) => ({
      revision,
      at,
      kind: deleted ? "delete" : "put",
      ...(user === undefined ? {} : { user: textOf(user) }),
      key: textOf(key),
      ...(value === undefined ? {} : { value: value.toString() }),
    }));
}

/** The newest changes, as many as fit into one answer. */
function newestOf(changes: readonly PrintedChange[]): PrintedChange[] {
  let characters = 0;
  let first = changes.length;
  while (first > 0 && changes.length - first < most.changes) {
    const { key, value = "" } = changes[first - 1] ?? { key: "" };
    characters += key.length + value.length;
    if (characters > most.characters) break;
    first -= 1;
  }
  return changes.slice(first);
}
