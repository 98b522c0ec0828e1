/** Reads the history of keys from the log in the bucket. */

import { rm } from "node:fs/promises";

import type { Bucket } from "../adapters/aws/s3.ts";
import { revisionsAfter } from "../adapters/datadir/revisions.ts";
import { requestOf, withoutRequest } from "../adapters/datadir/wal/request.ts";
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
  /** In the order of the log. */
  readonly revisions: readonly PlacedRevision[];
  /** The last entry that was read. */
  readonly end: Rank;
  /** Whether the bucket is known to have later entries, or objects that were not listed. */
  readonly isPartial: boolean;
}

/**
 * Reads from the bucket what changed in a window of the log. A separate etcd applies the log, because an entry does not say what it did.
 * Compactions are left out, so that every revision is still there afterwards.
 *
 * @param keeps whether to keep the values of a key
 */
export async function readHistory(
  bucket: Bucket,
  { backup, upTo, hasMore }: LogWindow,
  workshop: Workshop,
  keeps?: (key: string) => boolean,
): Promise<History> {
  const requests: Request[] = [];
  const times = commitTimes(backup.rank, backup.journal);
  let place = 0;
  const listed = unbrokenLog(backup.rank, backup.journal);
  const isPartial = (end: Rank): boolean =>
    hasMore || listed.gap !== undefined || listed.end.index > end.index;
  const { end, recovered } = await recoverFromArchive(bucket, backup, backup.rank, workshop, {
    upTo: Math.min(upTo, listed.end.index),
    acceptsShortLog: true,
    each: (entry, { committedAt }) => {
      while ((times[place]?.index ?? Infinity) < entry.index) place += 1;
      const at = times[place]?.at ?? committedAt;
      const { compacts, ...request } = requestOf(entry);
      if (request.effects.length > 0) {
        requests.push({ index: Number(entry.index), at, ...request });
      }
      return compacts ? withoutRequest(entry) : entry;
    },
  });
  if (recovered === undefined) throw new Error(`${backup.key} was not read`);
  try {
    const changed = await revisionsAfter(recovered.file, backup.revision, keeps);
    return { backup, revisions: placeRevisions(changed, requests), end, isPartial: isPartial(end) };
  } finally {
    await rm(recovered.file);
  }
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
