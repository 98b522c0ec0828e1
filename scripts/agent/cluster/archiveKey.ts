/**
 * S3 keys of the log archive, which holds etcd's raft log in immutable objects. A key describes its
 * object:
 * `journal/m1/g000001-t0000000002-i0000000000000057-n00000016-20260102T030405678Z-<sha256>.log`
 * holds the 16 entries up to index 57, all of term 2 and generation 1. The key sorts by the last
 * entry, so a listing from any position begins with the objects that reach beyond it.
 *
 * Every entry is stored twice: within a second under `journal/m1/recent/`, which expires by age,
 * and then in an object that holds a minute and stays until a later backup is proven. Tagging each
 * second's object for expiry would cost as much as putting it.
 */

import { bucketKeys } from "../../../components/contract/names/storage.ts";
import {
  splitArchiveKey,
  type ArchiveKeyFields,
} from "../../../components/contract/stored/archiveKey.ts";
import { formatLogPosition, zeroPad } from "../../../components/contract/stored/backupKey.ts";
import type { LogPosition } from "./logPosition.ts";

/** An object of the log archive, as its key describes it. */
export interface LogArchiveObject extends ArchiveKeyFields {
  readonly key: string;
  /** The uploader's last term as leader, according to a majority; absent if not checked. */
  readonly ledIn?: number;
  /** The object's size; known only from a bucket listing. */
  readonly bytes?: number;
}

const formatKeyTimestamp = (milliseconds: number): string =>
  new Date(milliseconds).toISOString().replace(/[-:.]/g, "");

/** Where a listing starts to find all objects of a member that reach beyond a position. */
export function buildArchiveStartKey(
  member: string,
  position: LogPosition,
  isRecent = false,
): string {
  const folder = isRecent ? bucketKeys.recentArchive(member) : bucketKeys.journal(member);
  return folder + formatLogPosition(position);
}

export function buildArchiveKey(object: Omit<LogArchiveObject, "key">): string {
  const { member, rank, first, committedAt, sha256, isRecent } = object;
  const count = zeroPad(rank.index - first + 1, 8);
  return `${buildArchiveStartKey(member, rank, isRecent)}-n${count}-${formatKeyTimestamp(committedAt)}-${sha256}.log`;
}

/** Returns undefined for anything that is not exactly the key of a log archive object. */
export function parseArchiveKey(key: string): LogArchiveObject | undefined {
  const object = splitArchiveKey(key);
  if (object === undefined) return undefined;
  const { rank, first } = object;
  if (rank.generation < 1 || rank.term < 1 || first < 1 || first > rank.index) {
    return undefined;
  }
  try {
    // Reject a key that does not round-trip, such as 31 February or an unsafe integer.
    return buildArchiveKey(object) === key ? { key, ...object } : undefined;
  } catch {
    return undefined;
  }
}
