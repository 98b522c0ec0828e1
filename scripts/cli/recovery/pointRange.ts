/** Decides which of another cluster's objects the search for a restore point needs. Pure. */

import {
  estimateEntriesToRevision,
  isBackupBeforePoint,
  lookAheadLimits,
  type RestorePointRequest,
} from "../../../components/contract/api/pointRequest.ts";
import type { ArchiveKeyFields } from "../../../components/contract/stored/archiveKey.ts";
import {
  splitBackupKey,
  type BackupKeyFields,
} from "../../../components/contract/stored/backupKey.ts";
import type { StoredObject } from "../aws/backups.ts";

export type StoredBackup = StoredObject & BackupKeyFields & { readonly position: string };
export type StoredLogObject = StoredObject & ArchiveKeyFields;

/** A bucket's backups on each side of a point, newest first. */
export interface BackupsAroundPoint {
  readonly earlier: readonly StoredBackup[];
  readonly later: readonly StoredBackup[];
}

/** Ignores generations after the record's: a compromised member could have forged them. */
export function splitBackupsAtPoint(
  objects: readonly StoredObject[],
  generation: number,
  request: RestorePointRequest,
): BackupsAroundPoint {
  const backups = objects
    .flatMap((object): StoredBackup[] => {
      const fields = splitBackupKey(object.key);
      return fields && fields.rank.generation <= generation ? [{ ...object, ...fields }] : [];
    })
    .sort((a, b) => b.position.localeCompare(a.position) || b.takenAt - a.takenAt);
  return {
    earlier: backups.filter((backup) => isBackupBeforePoint(backup, request)),
    later: backups.filter((backup) => !isBackupBeforePoint(backup, request)),
  };
}

/** The last entry of the first later backup in the same generation: the point lies before it. */
const findNextBackupIndex = ({ rank }: StoredBackup, later: readonly StoredBackup[]): number =>
  later.findLast((each) => each.rank.generation === rank.generation)?.rank.index ?? Infinity;

/** Returns a test for log objects that are so far past the point that the search lists no more. */
export function buildPastPointTest(
  backup: StoredBackup,
  later: readonly StoredBackup[],
  request: RestorePointRequest,
): (object: ArchiveKeyFields) => boolean {
  if ("at" in request) {
    return ({ committedAt }) => committedAt > request.at + 1000 * lookAheadLimits.objects;
  }
  const limit = findNextBackupIndex(backup, later);
  return ({ first }) => first > limit + lookAheadLimits.objects;
}

/**
 * The log after a backup, in order. It is in one-second objects, and in one-minute objects only
 * where those have expired, because a minute has only one time.
 */
export function selectLogAfterBackup(
  { rank }: StoredBackup,
  objects: readonly StoredLogObject[],
): StoredLogObject[] {
  const log = objects
    .filter((each) => each.rank.index > rank.index)
    .sort((a, b) => a.first - b.first);
  const firstRecent = log.find(({ isRecent }) => isRecent)?.first ?? Infinity;
  const hasExpired = firstRecent > rank.index + 1;
  return log.filter(
    ({ isRecent, first }) => isRecent === true || (hasExpired && first < firstRecent),
  );
}

/** How many of the log's objects the search is expected to read: up to the point, and a few more. */
export function countLogToCopy(
  backup: StoredBackup,
  later: readonly StoredBackup[],
  log: readonly StoredLogObject[],
  request: RestorePointRequest,
): number {
  const upTo =
    "at" in request
      ? (log.findLast(({ committedAt }) => committedAt <= request.at)?.rank.index ?? 0)
      : Math.min(
          backup.rank.index + estimateEntriesToRevision(backup, request.beforeRevision),
          findNextBackupIndex(backup, later),
        );
  let count = log.findLastIndex(({ rank }) => rank.index <= upTo) + 1;
  let aheadBytes = 0;
  for (const { bytes } of log.slice(count, count + lookAheadLimits.objects)) {
    if (aheadBytes >= lookAheadLimits.bytes) break;
    [count, aheadBytes] = [count + 1, aheadBytes + bytes];
  }
  return count;
}
