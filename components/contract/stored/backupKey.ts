/**
 * Keys of backups. A key says which member took the backup, how new it is, when it was taken, and
 * its hash:
 * `backups/m1/g000001-t0000000002-i0000000000000042-r0000000000000017-20260102T030405Z-<sha256>.db`.
 * Numbers have leading zeros, so that the bucket lists a member's backups oldest first.
 */

import { memberNamePattern } from "../names/memberName.ts";
import { bucketKeys } from "../names/storage.ts";

/** What a key says about its backup. */
export interface BackupKeyFields {
  /** The member that took the backup. */
  readonly member: string;
  /** Generation of the data, and the last entry in the file. */
  readonly rank: { readonly generation: number; readonly term: number; readonly index: number };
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

/** A position in the log, as the keys of backups and of the log archive spell it. */
export function formatLogPosition({ generation, term, index }: BackupKeyFields["rank"]): string {
  return `g${zeroPad(generation, 6)}-t${zeroPad(term, 10)}-i${zeroPad(index, 16)}`;
}

function formatKeyTimestamp(milliseconds: number): string {
  return `${new Date(milliseconds).toISOString().slice(0, 19).replace(/[-:]/g, "")}Z`;
}

export function buildBackupKey(backup: BackupKeyFields): string {
  const { member, rank, revision, takenAt, sha256 } = backup;
  const numbers = `${formatLogPosition(rank)}-r${zeroPad(revision, 16)}`;
  return `${bucketKeys.backups(member)}${numbers}-${formatKeyTimestamp(takenAt)}-${sha256}.db`;
}

const backupKeyPattern = new RegExp(
  String.raw`^backups/(${memberNamePattern})/(g(\d{6})-t(\d{10})-i(\d{16}))-r(\d{16})-(\d{8}T\d{6}Z)-([0-9a-f]{64})\.db$`,
);

/**
 * Returns undefined unless the key has the form of a backup's. The values are not checked, so the
 * date may not exist. `position` is the rank as the key spells it, and `time` is in ISO 8601.
 */
export function splitBackupKey(
  key: string,
): (BackupKeyFields & { readonly position: string; readonly time: string }) | undefined {
  const [, member, position = "", generation, term, index, revision, stamp = "", sha256 = ""] =
    backupKeyPattern.exec(key) ?? [];
  if (member === undefined) return undefined;
  const rank = { generation: Number(generation), term: Number(term), index: Number(index) };
  const time = stamp.replace(/^(....)(..)(..T..)(..)/, "$1-$2-$3:$4:");
  const takenAt = Date.parse(time);
  return { member, rank, revision: Number(revision), takenAt, sha256, position, time };
}

/** The time by which all of a backup was committed, given that its key has only whole seconds. */
export const getBackupCommitTime = ({ takenAt }: BackupKeyFields): number => takenAt + 1000;

/** Whether all of a backup was committed before `at`. */
export function isBackupTakenBefore(backup: BackupKeyFields, at: number): boolean {
  return getBackupCommitTime(backup) <= at;
}
