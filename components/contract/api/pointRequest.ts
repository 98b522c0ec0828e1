/** What a search for a restore point reads. `restore --from` has to know that, to copy it first. */

import { isBackupTakenBefore, type BackupKeyFields } from "../stored/backupKey.ts";

/**
 * The target of a point-in-time restore: the state just before a revision, or the last state known
 * to be committed at a time (milliseconds since 1970).
 */
export type RestorePointRequest = { readonly beforeRevision: number } | { readonly at: number };

/**
 * How much log is read past the restore point to report the loss: ten minutes of a quiet cluster.
 */
export const lookAheadLimits = { objects: 600, bytes: 8 * 2 ** 20 } as const;

export function isBackupBeforePoint(
  backup: BackupKeyFields,
  request: RestorePointRequest,
): boolean {
  return "at" in request
    ? isBackupTakenBefore(backup, request.at)
    : backup.revision < request.beforeRevision;
}

/** An entry makes at most one revision, and most make exactly one. */
export const estimateEntriesToRevision = (backup: BackupKeyFields, revision: number): number =>
  Math.ceil(1.25 * (revision - backup.revision));
