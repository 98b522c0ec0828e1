/**
 * Ranks copies of the data by generation, then by raft's own up-to-date rule (term, then index). The revision would not do: an isolated old
 * leader may have a higher revision than newer, acknowledged writes.
 */

import { z } from "zod";

const count = z.int().min(0);

/** Schema of a rank. */
export const rankSchema = z.strictObject({
  /** Generation of the data's own marker. */
  generation: z.int().min(1),
  /** Term and index of the copy's last entry. */
  term: count,
  index: count,
});

/** How new a copy is. */
export type Rank = z.infer<typeof rankSchema>;

/** Negative when `a` is older than `b`, 0 when both have the same log. */
export function compareRanks(a: Rank, b: Rank): number {
  return a.generation - b.generation || a.term - b.term || a.index - b.index;
}
