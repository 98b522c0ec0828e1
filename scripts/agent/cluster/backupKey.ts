/**
 * Keys of backups. A key says which member took the backup, how new it is, when it was taken, and
 * its hash:
 * `backups/m1/g000001-t0000000002-i0000000000000042-r0000000000000017-20260102T030405Z-<sha256>.db`.
 * Numbers have leading zeros, so that the bucket lists a member's backups oldest first.
 */

import { memberNamePattern } from "../../../components/contract/names/memberName.ts";
import { bucketKeys } from "../../../components/contract/names/storage.ts";
import { compareLogPositions, type LogPosition } from "./logPosition.ts";

/** A backup, as its key describes it. */
export interface BackupInfo {
  readonly key: string;
  /** The member that took the backup. */
  readonly member: string;
  /** Generation of the data, and the last entry in the file. */
  readonly rank: LogPosition;
  /** The backup's etcd revision. */
  readonly revision: number;
  /** When the backup was taken, in milliseconds since 1970, by its member's clock. */
  readonly takenAt: number;
  /** SHA-256 of the whole file. */
  readonly sha256: string;
}

/** Zero-pads a number for an S3 key, so that keys sort numerically. Throws if it does not fit. */
export const zeroPad = (value: number, digits: number): string => {
  const text = String(value).padStart(digits, "0");
  if (!Number.isSafeInteger(value) || value < 0 || text.length > digits) {
    throw new Error(`${value} does not fit into a key`);
  }
  return text;
};

function formatKeyTimestamp(milliseconds: number): string {
  return `${new Date(milliseconds).toISOString().slice(0, 19).replace(/[-:]/g, "")}Z`;
}

export function buildBackupKey(backup: Omit<BackupInfo, "key">): string {
  const { member, rank, revision, takenAt, sha256 } = backup;
  const numbers = [
    `g${zeroPad(rank.generation, 6)}`,
    `t${zeroPad(rank.term, 10)}`,
    `i${zeroPad(rank.index, 16)}`,
    `r${zeroPad(revision, 16)}`,
  ].join("-");
  return `${bucketKeys.backups(member)}${numbers}-${formatKeyTimestamp(takenAt)}-${sha256}.db`;
}

const backupKeyPattern = new RegExp(
  String.raw`^backups/(${memberNamePattern})/g(\d{6})-t(\d{10})-i(\d{16})-r(\d{16})-(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z-([0-9a-f]{64})\.db$`,
);

/** Parses a key; undefined for anything that is not exactly the key of a backup. */
export function parseBackupKey(key: string): BackupInfo | undefined {
  const found = backupKeyPattern.exec(key);
  if (found === null) {
    return undefined;
  }
  const [, member = "", generation, term, index, revision] = found;
  const [year, month, day, hour, minute, second] = found.slice(6, 12);
  const takenAt = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
  const backup = {
    member,
    rank: { generation: Number(generation), term: Number(term), index: Number(index) },
    revision: Number(revision),
    takenAt,
    sha256: found[12] ?? "",
  };
  try {
    // Reject a key that does not round-trip, such as 31 February or an unsafe integer.
    return backup.rank.generation >= 1 && buildBackupKey(backup) === key
      ? { key, ...backup }
      : undefined;
  } catch {
    return undefined;
  }
}

/** Orders backups newest first: by their last log entry, then by the time they were taken. */
export function compareBackupsNewestFirst(a: BackupInfo, b: BackupInfo): number {
  return compareLogPositions(b.rank, a.rank) || b.takenAt - a.takenAt || (a.key < b.key ? -1 : 1);
}

/** The time by which all of a backup was committed, given that its key has only whole seconds. */
export const getBackupCommitTime = ({ takenAt }: BackupInfo): number => takenAt + 1000;

/** Whether all of a backup was committed before `at`. */
export function isBackupTakenBefore(backup: BackupInfo, at: number): boolean {
  return getBackupCommitTime(backup) <= at;
}
