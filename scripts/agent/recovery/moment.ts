/** Finds the backup and log entry for a point-in-time restore. */

import { rm } from "node:fs/promises";

import type { Bucket } from "../adapters/aws/s3";
import { Refusal } from "../adapters/os/retry";
import { listBackups } from "../backup/store";
import type { Backup } from "../cluster/backupKey";
import { commitTimes, unbrokenLog } from "../cluster/journal";
import type { PlacedRevision } from "../cluster/keyHistory";
import { compareRanks, type Rank } from "../cluster/logPosition";
import { recoverFromJournal, type Workshop } from "./fromJournal";
import { historyAfter, leadersLog, type Cluster, type History } from "./history";

/** Where to go back to: the state just before a revision, or the last one known to be committed at a time, in milliseconds since 1970. */
export type MomentWish = { readonly beforeRevision: number } | { readonly at: number };

/** A moment in the log, and what a restore to it loses. */
export interface Moment {
  /** Key of the backup before it. */
  readonly copy: string;
  /** The last entry of the log that is restored. */
  readonly upTo: number;
  /** The cluster's revision at that entry. */
  readonly revision: number;
  readonly generation: number;
  readonly lost: {
    /** Revisions of the same generation. */
    readonly revisions: number;
    /** Keys that these revisions changed. */
    readonly keys: number;
    /** When the first of them was known to be committed, in milliseconds since 1970. */
    readonly since?: number;
    /** Later generations, which are lost completely. */
    readonly generations: number;
    /** Whether more is lost: a part of the log is missing. */
    readonly isMore: boolean;
  };
}

/** Finds a moment in the log of all generations so far. Reads the bucket and changes nothing. */
export async function findMoment(
  bucket: Bucket,
  cluster: Cluster,
  wish: MomentWish,
  workshop: Workshop,
): Promise<Moment> {
  const isBefore = (backup: Backup): boolean =>
    "at" in wish ? isTakenBefore(backup, wish.at) : backup.revision < wish.beforeRevision;
  const { generation } = cluster;
  const backups = await listBackups(bucket, generation);
  const history = await historyAfter(bucket, cluster, backups.filter(isBefore), workshop);
  const { backup, revisions, end } = history;
  const generations = generation - backup.rank.generation;
  if ("at" in wish && generations > 0)
    await refuseLaterGeneration(bucket, cluster, backup, wish.at);
  const revisionAt = async (upTo: number): Promise<number> =>
    revisionOf(bucket, backup, upTo, workshop);
  const upTo =
    "at" in wish
      ? lastEntryAt(backup, wish.at, backups)
      : await lastEntryBefore(history, wish.beforeRevision, revisionAt);
  const isClear = revisions.every(({ first, last }) => first.index > upTo || last.index <= upTo);
  const revision = isClear
    ? (revisions.findLast(({ last }) => last.index <= upTo)?.revision ?? backup.revision)
    : await revisionAt(upTo);
  const lost = revisions.filter((each) => each.revision > revision);
  const since = lost[0]?.last.at;
  return {
    ...{ copy: backup.key, upTo, revision, generation: backup.rank.generation },
    lost: {
      revisions: lost.length,
      keys: new Set(lost.flatMap(({ changes }) => changes.map(({ key }) => key))).size,
      ...(since === undefined ? {} : { since }),
      generations,
      isMore: isBeyond(end, backups),
    },
  };
}

/** Whether everything in a backup was committed before a time. Its key has whole seconds. */
export function isTakenBefore({ takenAt }: Backup, at: number): boolean {
  return takenAt + 1000 <= at;
}

/** A generation's first backup is a little later than its first write. */
async function refuseLaterGeneration(
  bucket: Bucket,
  cluster: Cluster,
  { rank }: Backup,
  at: number,
): Promise<void> {
  const next = { generation: rank.generation + 1, term: 0, index: 0 };
  if ((await leadersLog(bucket, cluster, next)).some(({ committedAt }) => committedAt <= at)) {
    throw new Refusal(
      `generation ${next.generation} had begun by then, but its first backup is newer: choose a time after that backup, or before the generation`,
    );
  }
}

/** The last entry that was known to be committed at a time. Throws if entries are missing that may be older. */
export function lastEntryAt(
  { rank, journal }: History["backup"],
  at: number,
  later: readonly Backup[],
): number {
  const { end, gap } = unbrokenLog(rank, journal);
  const { index } = commitTimes(rank, journal).findLast((time) => time.at <= at) ?? rank;
  const isWhole = gap === undefined && !isBeyond(end, later);
  if (index === end.index && !isWhole) {
    throw new Refusal(
      `the bucket lacks the log from entry ${end.index + 1} on, which may be older than ${new Date(at).toISOString()}: choose an earlier time, or a backup`,
    );
  }
  return index;
}

/** Whether backups of the same generation go further than the log. */
function isBeyond(end: Rank, backups: readonly Backup[]): boolean {
  return backups.some(
    ({ rank }) => rank.generation === end.generation && compareRanks(rank, end) > 0,
  );
}

/** The last entry before the one that made a revision. */
async function lastEntryBefore(
  { backup, revisions, end }: History,
  revision: number,
  revisionAt: (index: number) => Promise<number>,
): Promise<number> {
  const newest = revisions.at(-1)?.revision ?? backup.revision;
  if (revision === newest + 1) return end.index;
  const made = revisions.find((each): each is PlacedRevision => each.revision === revision);
  if (made === undefined) {
    throw new Refusal(
      `the log in the bucket ends with revision ${newest} of generation ${end.generation}`,
    );
  }
  let low = made.first.index - 1;
  let high = made.last.index - 1;
  // Several entries may have made it; etcd finds out which one.
  while (low < high) {
    const middle = Math.ceil((low + high) / 2);
    if ((await revisionAt(middle)) < revision) low = middle;
    else high = middle - 1;
  }
  return low;
}

/** The revision after an entry. */
async function revisionOf(
  bucket: Bucket,
  backup: Backup,
  upTo: number,
  workshop: Workshop,
): Promise<number> {
  const { recovered } = await recoverFromJournal(bucket, backup, backup.rank, workshop, { upTo });
  if (recovered === undefined) throw new Error(`${backup.key} was not read`);
  await rm(recovered.file);
  return Number(recovered.revision);
}
