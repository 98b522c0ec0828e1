/** Reads backups' keys strictly, and orders the backups. */

import {
  buildBackupKey,
  splitBackupKey,
  type BackupKeyFields,
} from "../../../components/contract/stored/backupKey.ts";
import { compareLogPositions } from "./logPosition.ts";

/** A backup, as its key describes it. */
export interface BackupInfo extends BackupKeyFields {
  readonly key: string;
}

/** Parses a key; undefined for anything that is not exactly the key of a backup. */
export function parseBackupKey(key: string): BackupInfo | undefined {
  const found = splitBackupKey(key);
  if (found === undefined) return undefined;
  const { member, rank, revision, takenAt, sha256 } = found;
  const backup = { key, member, rank, revision, takenAt, sha256 };
  try {
    // Reject a key that does not round-trip, such as 31 February or an unsafe integer.
    return rank.generation >= 1 && buildBackupKey(backup) === key ? backup : undefined;
  } catch {
    return undefined;
  }
}

/** Orders backups newest first: by their last log entry, then by the time they were taken. */
export function compareBackupsNewestFirst(a: BackupInfo, b: BackupInfo): number {
  return compareLogPositions(b.rank, a.rank) || b.takenAt - a.takenAt || (a.key < b.key ? -1 : 1);
}
