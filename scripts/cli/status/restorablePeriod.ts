/** Finds the period that `restore --at` accepts, from the keys in the bucket. */

import { paginateListObjectsV2, type S3Client } from "@aws-sdk/client-s3";
import { bucketKeys } from "../../../components/contract/names/storage.ts";
import {
  splitArchiveKey,
  targetChunkBytes,
  type ArchiveKeyFields,
} from "../../../components/contract/stored/archiveKey.ts";
import {
  formatLogPosition,
  getBackupCommitTime,
  splitBackupKey,
} from "../../../components/contract/stored/backupKey.ts";
import { listStoredObjects, type StoredObject } from "../aws/backups.ts";

/** In epoch milliseconds. Before the newest backup, the log archive may have gaps. */
export interface RestorablePeriod {
  readonly earliest: number;
  readonly latest: number;
}

type LogObject = ArchiveKeyFields & { readonly bytes: number };

/**
 * Lists each member's oldest log objects, and the log after the newest backup.
 *
 * @param backupKeys sorted newest first
 */
export async function readRestorablePeriod(
  client: S3Client,
  bucket: string,
  members: readonly string[],
  backupKeys: readonly string[],
): Promise<RestorablePeriod | null> {
  const backups = backupKeys.flatMap((key) => splitBackupKey(key) ?? []);
  const start = backups[0]?.rank;
  if (start === undefined) return null;
  const listLog = async (isRecent: boolean, after: LogObject["rank"]) => {
    const listings = members.map(async (member) => {
      const folder = (isRecent ? bucketKeys.recentArchive : bucketKeys.journal)(member);
      const prefix = isRecent ? folder : bucketKeys.lastingArchive(member);
      const oldest = await findFirstObject(client, bucket, prefix);
      const from = folder + formatLogPosition(after);
      return [...oldest, ...(await listStoredObjects(client, bucket, prefix, from))];
    });
    return (await Promise.all(listings)).flat().flatMap(({ key, bytes }) => {
      const fields = splitArchiveKey(key);
      return fields === undefined ? [] : [{ ...fields, bytes }];
    });
  };
  const packs = await listLog(false, start);
  // The one-second objects are too many to list, except for those that no pack has yet.
  const seconds = await listLog(true, followLog(start, packs).at(-1)?.rank ?? start);
  const objects = [...packs, ...seconds].filter(({ committedAt }) => !Number.isNaN(committedAt));
  const oldest = objects.reduce((at, { committedAt }) => Math.min(at, committedAt), Infinity);
  const taken = backups.map(getBackupCommitTime).sort((a, b) => a - b);
  const lastTaken = taken.at(-1) ?? 0;
  return {
    earliest: taken.find((time) => time >= oldest) ?? lastTaken,
    latest: Math.max(lastTaken, findReachedTime(followLog(start, objects))),
  };
}

/** S3 answers with empty pages while it skips the delete markers of expired objects. */
async function findFirstObject(
  client: S3Client,
  Bucket: string,
  Prefix: string,
): Promise<Pick<StoredObject, "key" | "bytes">[]> {
  for await (const page of paginateListObjectsV2({ client, pageSize: 1 }, { Bucket, Prefix })) {
    const { Key: key, Size: bytes = 0 } = page.Contents?.[0] ?? {};
    if (key !== undefined) return [{ key, bytes }];
  }
  return [];
}

/** The objects that continue a position without a gap. A later generation begins anew. */
function followLog(start: LogObject["rank"], objects: readonly LogObject[]): LogObject[] {
  const sorted = objects.toSorted(
    (a, b) => a.rank.generation - b.rank.generation || a.first - b.first,
  );
  const log: LogObject[] = [];
  for (const object of sorted) {
    const { rank, first } = object;
    const end = log.at(-1)?.rank ?? start;
    const goesOn = rank.generation === end.generation && first <= end.index + 1;
    if (rank.generation > end.generation || (goesOn && rank.index > end.index)) log.push(object);
  }
  return log;
}

/**
 * The time up to which a log has every write. Entries with the same time may be waiting behind a
 * full object, so only an earlier time is certain then.
 */
function findReachedTime(log: readonly LogObject[]): number {
  const last = log.at(-1);
  if (last === undefined) return 0;
  if (last.bytes < targetChunkBytes) return last.committedAt;
  return log.findLast(({ committedAt }) => committedAt < last.committedAt)?.committedAt ?? 0;
}
