/** Decides which of its own backups a member lets expire. Pure. */

import { z } from "zod";

import { expiryTag, thinnedTag } from "../../../components/contract/storage.ts";
import { newestFirst, type Backup } from "../cluster/backupKey.ts";
import { compareRanks, rankSchema } from "../cluster/logPosition.ts";

const dayMs = 24 * 3_600_000;

/** Schema of the decision's inputs. They are stored, so that the next run tags only the backups that this one did not. */
export const thinningSchema = z.strictObject({
  /** Key of the member's newest backup. */
  newest: z.string(),
  /** Position of the backup that the member itself last restored and found correct. */
  proven: rankSchema,
  /** This many of its newest backups never expire. */
  keepLast: z.int().min(1),
});

/** The decision's inputs. */
export type Thinning = z.infer<typeof thinningSchema>;

/** A backup that may expire, and the tag that lets it. */
export interface Expendable {
  readonly key: string;
  readonly tag: typeof expiryTag | typeof thinnedTag;
}

/**
 * A member's own backups that may expire, oldest first. It keeps all from the last day, then the first of each day until the bucket expires it after
 * `keepDays`; the log covers the gaps. Ages count back from the newest, so expiry stops when backups stop. The newest of each generation is kept for
 * good, and so is any backup without a proven one after it.
 */
export function expendable(
  own: readonly Backup[],
  { newest, proven, keepLast }: Thinning,
): Expendable[] {
  const all = own.filter(({ key }) => key <= newest).sort((a, b) => newestFirst(b, a));
  const now = all.at(-1)?.takenAt ?? 0;
  const days = new Set<string>();
  return all.slice(0, -keepLast).flatMap(({ key, rank, takenAt }, at) => {
    const day = `${rank.generation}/${Math.floor(takenAt / dayMs)}`;
    const isFirst = days.size < days.add(day).size;
    const stays =
      now - takenAt <= dayMs ||
      all[at + 1]?.rank.generation !== rank.generation ||
      compareRanks(rank, proven) >= 0;
    return stays ? [] : [{ key, tag: isFirst ? expiryTag : thinnedTag }];
  });
}
