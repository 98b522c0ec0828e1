/** Decides which of its own backups a member lets expire. */

import { z } from "zod";

import {
  backupExpiryTag,
  thinnedBackupTag,
} from "../../../../components/contract/names/storage.ts";
import { dayMs } from "../../../../components/contract/util/dayMs.ts";
import { compareBackupsNewestFirst, type BackupInfo } from "../../cluster/backupKey.ts";
import { compareLogPositions, logPositionSchema } from "../../cluster/logPosition.ts";

/**
 * The inputs of backup thinning. They are stored, so that the next run tags only backups that have
 * become expendable since.
 */
export const thinningInputsSchema = z.strictObject({
  /** Key of the member's newest backup. */
  newest: z.string(),
  /** Position of the backup that the member itself last restored and found correct. */
  proven: logPositionSchema,
  /** This many of the member's newest backups never expire. */
  keepLast: z.int().min(1),
  /** Whether the last backup of an earlier generation may expire too. */
  hasGraceEnded: z.boolean().optional(),
});

export type BackupThinningInputs = z.infer<typeof thinningInputsSchema>;

/** A backup that may expire, and the S3 tag that makes a lifecycle rule expire it. */
export interface ExpirableBackup {
  readonly key: string;
  readonly tag: typeof backupExpiryTag | typeof thinnedBackupTag;
}

/**
 * Selects a member's own backups that may expire, oldest first. All of the last day are kept, then
 * the first of each day until the bucket expires it after `keepDays`; the log archive covers the
 * gaps. Ages count back from the newest backup, so expiry stops when backups stop. The last backup
 * of a generation is never thinned out, because it is the way back from a restore. No backup
 * expires without a proven one after it.
 *
 * @param unproven the keys of backups whose check did not finish, which take no other's place
 */
export function selectExpirableBackups(
  own: readonly BackupInfo[],
  inputs: BackupThinningInputs,
  unproven: ReadonlySet<string> = new Set(),
): ExpirableBackup[] {
  const checked = own.filter(({ key }) => !unproven.has(key));
  return [
    ...applyRetention(checked, inputs),
    ...applyRetention(own, inputs).filter(({ key }) => unproven.has(key)),
  ];
}

function applyRetention(
  own: readonly BackupInfo[],
  { newest, proven, keepLast, hasGraceEnded = false }: BackupThinningInputs,
): ExpirableBackup[] {
  const all = own
    .filter(({ key }) => key <= newest)
    .sort((a, b) => compareBackupsNewestFirst(b, a));
  const now = all.at(-1)?.takenAt ?? 0;
  const days = new Set<string>();
  return all.slice(0, -keepLast).flatMap(({ key, rank, takenAt }, at) => {
    const day = `${rank.generation}/${Math.floor(takenAt / dayMs)}`;
    const isFirst = days.size < days.add(day).size;
    const isLast = all[at + 1]?.rank.generation !== rank.generation;
    const stays =
      now - takenAt <= dayMs ||
      (isLast && !hasGraceEnded) ||
      compareLogPositions(rank, proven) >= 0;
    return stays ? [] : [{ key, tag: isFirst || isLast ? backupExpiryTag : thinnedBackupTag }];
  });
}
