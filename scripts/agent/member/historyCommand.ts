/** The commands `history` and `moment`. They read the log in the bucket on this machine, but put no load on its etcd. */

import type { MemberConfig } from "../../../components/contract/memberConfig";
import { mustReadRecord } from "../adapters/aws/recordStore";
import { approvedState, thisMachine } from "../adapters/machine/desiredState";
import { quotaOf } from "../adapters/machine/etcdEnvironment";
import { withLock } from "../adapters/os/lock";
import { say } from "../adapters/os/log";
import { paths } from "../adapters/os/paths";
import { Refusal } from "../adapters/os/retry";
import { isMounted, volumeInUse } from "../adapters/volume/device";
import { mustHaveRoom, withWorkFolder } from "../adapters/volume/scratch";
import { listBackups } from "../backup/store";
import type { Backup } from "../cluster/backupKey";
import { unbrokenLog } from "../cluster/journal";
import type { JournalObject } from "../cluster/journalKey";
import { compareRanks, type Rank } from "../cluster/logPosition";
import type { Workshop } from "../recovery/fromJournal";
import { historyAfter, leadersLog, type Cluster } from "../recovery/history";
import { findMoment, isTakenBefore, type Moment, type MomentWish } from "../recovery/moment";

/** Which changes to list. */
export interface HistoryWish {
  /** In milliseconds since 1970. */
  readonly since: number;
  readonly prefix: string;
  /** Whether to include the values. */
  readonly values: boolean;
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

/** What `history` prints. */
export interface HistoryAnswer {
  /** Oldest first. */
  readonly changes: readonly PrintedChange[];
  /** Number of older changes that did not fit. */
  readonly omitted: number;
}

/** Limits of one answer: characters of keys and values, and changes. */
const most = { characters: 16 * 2 ** 20, changes: 20_000 } as const;

/** Lists who changed which key when. */
export async function history({ since, prefix, values }: HistoryWish): Promise<HistoryAnswer> {
  const bytes = Buffer.from(prefix).toString("latin1");
  const isWanted = (key: string): boolean => key.startsWith(bytes);
  return withJournalOnly(async (bucket, cluster, workshop) => {
    const backups = await listBackups(bucket, cluster.generation);
    const changes: PrintedChange[] = [];
    for (const start of await startsOf(bucket, cluster, backups, since)) {
      const keeps = (key: string): boolean => values && isWanted(key);
      for (const revision of (await historyAfter(bucket, cluster, [start], workshop, keeps))
        .revisions) {
        const { at } = revision.last;
        if (at < since) continue;
        for (const { key, deleted, value } of revision.changes.filter((each) =>
          isWanted(each.key),
        )) {
          changes.push({
            ...{ revision: revision.revision, at, kind: deleted ? "delete" : "put" },
            ...(revision.user === undefined ? {} : { user: textOf(revision.user) }),
            key: textOf(key),
            ...(value === undefined ? {} : { value: value.toString() }),
          });
        }
      }
    }
    return newestOf(changes);
  });
}

const textOf = (bytes: string): string => Buffer.from(bytes, "latin1").toString();

/**
 * Where to start reading the log since a time: at the newest backup before it, and again after each gap and in each generation. Backups
 * without a log are left out.
 */
async function startsOf(
  bucket: Bucket,
  cluster: Cluster,
  newestFirst: readonly Backup[],
  since: number,
): Promise<Backup[]> {
  const before = newestFirst.findIndex((backup) => isTakenBefore(backup, since));
  const oldestFirst = newestFirst.slice(0, before < 0 ? undefined : before + 1).reverse();
  const starts: Backup[] = [];
  const logs = new Map<number, readonly JournalObject[]>();
  let end: Rank | undefined;
  for (const backup of oldestFirst) {
    const { rank } = backup;
    if (end !== undefined && compareRanks(rank, end) <= 0) continue;
    const log = logs.get(rank.generation) ?? (await leadersLog(bucket, cluster, rank));
    logs.set(rank.generation, log);
    const part = unbrokenLog(rank, log);
    if (part.objects.length === 0) continue;
    starts.push(backup);
    end = part.end;
  }
  return starts;
}

/** The newest changes, as many as fit into one answer. */
function newestOf(changes: readonly PrintedChange[]): HistoryAnswer {
  let characters = 0;
  let first = changes.length;
  while (first > 0 && changes.length - first < most.changes) {
    const { key, value = "" } = changes[first - 1] ?? { key: "" };
    characters += key.length + value.length;
    if (characters > most.characters) break;
    first -= 1;
  }
  return { changes: changes.slice(first), omitted: first };
}

/** What `moment` prints. */
export interface MomentAnswer extends Moment {
  readonly cluster: string;
}

/** Reads the options of `moment`; exactly one is needed. */
export function momentWish(given: {
  readonly "before-revision"?: string;
  readonly at?: string;
}): MomentWish {
  const { "before-revision": revision, at } = given;
  if (revision !== undefined && at === undefined) return { beforeRevision: Number(revision) };
  if (at !== undefined && revision === undefined) return { at: Number(at) };
  throw new Refusal("either a revision or a time is needed");
}

/** Finds a moment in the log, and what a restore to it would lose. */
export async function moment(wish: MomentWish): Promise<MomentAnswer> {
  const { cluster } = await thisMachine();
  const found = await withJournalOnly((bucket, record, workshop) =>
    findMoment(bucket, record, wish, workshop),
  );
  return { cluster, ...found };
}

type Bucket = Awaited<ReturnType<typeof thisMachine>>["bucket"];

/** Runs something that replays this cluster's log in the bucket. */
async function withJournalOnly<T>(
  action: (bucket: Bucket, cluster: Cluster, workshop: Workshop) => Promise<T>,
): Promise<T> {
  const machine = await thisMachine();
  const { config } = await approvedState(machine);
  if (config.backup.journalSeconds === undefined) {
    throw new Refusal("the bucket has no log: set backup.journalSeconds to get one");
  }
  const { bucket } = machine;
  const { record } = await mustReadRecord(bucket);
  const [newest] = await listBackups(bucket, record.generation);
  return replayed(config, bucket, newest, (workshop) => action(bucket, record, workshop));
}

/** Replays a log that follows a backup, in a folder on the data volume. One at a time. */
export async function replayed<T>(
  config: MemberConfig,
  bucket: Bucket,
  newest: Backup | undefined,
  action: (workshop: Workshop) => Promise<T>,
): Promise<T> {
  if (!(await isMounted((await volumeInUse()) ?? config.volume.id))) {
    throw new Refusal("this machine has no data volume to work on: use another member");
  }
  if (newest === undefined) throw new Refusal("there is no backup for the log to start from");
  const replay = async (): Promise<T> => {
    const { bytes } = await bucket.head(newest.key);
    await mustHaveRoom({ dbBytes: bytes, quotaBytes: quotaOf(config), copies: 3 });
    return withWorkFolder("history", (folder) =>
      action({ folder, etcdFolder: paths.etcdFolder, log: say }),
    );
  };
  return withLock(replay, 5, paths.historyLock);
}
