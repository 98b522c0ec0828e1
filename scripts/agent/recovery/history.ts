/** Reads the history of keys from the log in the bucket. */

import { rm } from "node:fs/promises";

import type { Bucket } from "../adapters/aws/s3.ts";
import { revisionsAfter } from "../adapters/datadir/revisions.ts";
import { asCompaction, requestOf } from "../adapters/datadir/wal/request.ts";
import { leadersOf, listArchive, type ArchiveListing } from "../backup/archiveStore.ts";
import { newestRestorable } from "../backup/store.ts";
import type { Backup } from "../cluster/backupKey.ts";
import { commitTimes, unbrokenLog, writtenByLeaders } from "../cluster/logArchive.ts";
import type { ArchiveObject } from "../cluster/archiveKey.ts";
import { placeRevisions, type PlacedRevision, type Request } from "../cluster/keyHistory.ts";
import type { Rank } from "../cluster/logPosition.ts";
import type { ClusterRecord } from "../cluster/record.ts";
import { recoverFromArchive, type Workshop } from "./fromArchive.ts";

/** The part of the record that decides which log is used. */
export type Cluster = Pick<ClusterRecord, "generation" | "roster">;

/**
 * Lists the log after a position, from the one-second objects that leaders wrote.
 *
 * @param isPast whether an object lies beyond what is needed; some of those may be listed too
 */
export async function listLeadersLog(
  bucket: Pick<Bucket, "keys" | "list">,
  { roster }: Pick<Cluster, "roster">,
  after: Rank,
  isPast: (object: ArchiveObject) => boolean = () => false,
): Promise<ArchiveListing> {
  const names = roster.map(({ name }) => name);
  const leaders = await leadersOf(bucket, after.generation, names);
  const members = [...new Set(leaders.values())];
  const listing = await listArchive(bucket, after, { members, copy: "recent", isPast });
  return { ...listing, objects: writtenByLeaders(listing.objects, leaders) };
}

/** The leaders' log after a position, at least up to the entry `upTo` if the bucket has that. */
export async function leadersLog(
  bucket: Pick<Bucket, "keys" | "list">,
  cluster: Pick<Cluster, "roster">,
  after: Rank,
  upTo = Infinity,
): Promise<readonly ArchiveObject[]> {
  return (await listLeadersLog(bucket, cluster, after, ({ first }) => first > upTo)).objects;
}

/** A backup, and the part of the log after it that is to be read. */
export interface LogWindow {
  readonly backup: Backup & { readonly journal: readonly ArchiveObject[] };
  /** The last entry to read, if the log reaches that far. */
  readonly upTo: number;
  /** Whether objects after `backup.journal` were left unlisted. */
  readonly hasMore: boolean;
}

/** Lists the log from a backup up to an entry. */
export async function windowUpTo(
  bucket: Bucket,
  cluster: Cluster,
  backup: Backup,
  upTo: number,
): Promise<LogWindow> {
  const isPast = ({ first }: ArchiveObject): boolean => first > upTo;
  const { objects, hasMore } = await listLeadersLog(bucket, cluster, backup.rank, isPast);
  return { backup: { ...backup, journal: objects }, upTo, hasMore };
}

/** What changed after a backup. */
export interface History {
  readonly backup: LogWindow["backup"];
  /** Those that were kept, in the order of the log. */
  readonly revisions: readonly PlacedRevision[];
  /** The revision at the end. */
  readonly lastRevision: number;
  /** The last entry that was read. */
  readonly end: Rank;
  /** Whether the bucket is known to have later entries, or objects that were not listed. */
  readonly isPartial: boolean;
}

/** What a reader of the history wants to keep. */
export interface Keeping {
  /** Whether to keep the values of a key. */
  readonly values?: (key: string) => boolean;
  /** Gets the revisions that it has kept so far and those of the next portion, and returns which to keep. By default all. */
  readonly revisions?: (all: readonly PlacedRevision[]) => readonly PlacedRevision[];
  readonly portionEntries?: number;
}

/** The requests and revisions of one portion are in memory at a time. */
const portion = { portionBytes: 32 * 2 ** 20, portionEntries: 100_000 } as const;

/**
 * Reads from the bucket what changed in a window of the log. A separate etcd applies the log, because an entry does not say what it did.
 * After each portion its revisions are read. A compaction goes no further than that, so that none is removed unread.
 */
export async function readHistory(
  bucket: Bucket,
  { backup, upTo, hasMore }: LogWindow,
  workshop: Workshop,
  { values, revisions: keep = (all) => all, portionEntries = portion.portionEntries }: Keeping = {},
): Promise<History> {
  const requests: Request[] = [];
  let revisions: readonly PlacedRevision[] = [];
  let lastRevision = backup.revision;
  const afterPortion = async (database: string, index: number): Promise<void> => {
    const changed = await revisionsAfter(database, lastRevision, values);
    const applied = requests.splice(0, requests.findLastIndex((each) => each.index <= index) + 1);
    revisions = keep(revisions.concat(placeRevisions(changed, applied)));
    lastRevision = changed.at(-1)?.revision ?? lastRevision;
  };
  const times = commitTimes(backup.rank, backup.journal);
  let place = 0;
  const listed = unbrokenLog(backup.rank, backup.journal);
  const { end, recovered } = await recoverFromArchive(bucket, backup, backup.rank, workshop, {
    ...portion,
    portionEntries,
    afterPortion,
    upTo: Math.min(upTo, listed.end.index),
    acceptsShortLog: true,
    each: (entry, { committedAt }) => {
      while ((times[place]?.index ?? Infinity) < entry.index) place += 1;
      const at = times[place]?.at ?? committedAt;
      const { compacts, ...request } = requestOf(entry);
      if (request.effects.length > 0) {
        requests.push({ index: Number(entry.index), at, ...request });
      }
      if (compacts === undefined) return entry;
      return compacts <= lastRevision ? entry : asCompaction(entry, BigInt(lastRevision));
    },
  });
  if (recovered === undefined) throw new Error(`${backup.key} was not read`);
  try {
    await afterPortion(recovered.file, Infinity);
  } finally {
    await rm(recovered.file);
  }
  const isPartial = hasMore || listed.gap !== undefined || listed.end.index > end.index;
  return { backup, revisions, lastRevision, end, isPartial };
}

/** Reads something after the newest of some backups that is not damaged; undefined if all are. */
export async function afterUsableBackup<T>(
  newestFirst: readonly Backup[],
  { log }: Workshop,
  read: (backup: Backup) => Promise<T>,
): Promise<T | undefined> {
  const { found, corrupt } = await newestRestorable(newestFirst, read);
  for (const { key, reason } of corrupt) log(`${key} is not a usable backup: ${reason}`);
  return found?.result;
}
