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

/** An entry of one generation's log, as etcd's files name it. */
export interface Entry {
  readonly term: bigint;
  readonly index: bigint;
}

/**
 * How a log falls short of the database beside it; undefined when it has the last entry that was applied. A log that ends in an earlier
 * term may be the longer one: then its end was never committed, and it has lost the entries that replaced it.
 */
export function shortfall(log: Entry, applied: Entry | undefined): string | undefined {
  if (applied !== undefined && log.index < applied.index) {
    return `the write-ahead log ends at entry ${log.index}, but the database has entries up to ${applied.index}`;
  }
  return applied !== undefined && log.term < applied.term
    ? `the write-ahead log ends in term ${log.term}, but the database has entries of term ${applied.term}`
    : undefined;
}

/** The last entry of a copy: the log's, or the database's if the log falls short of it. */
export function lastEntry(log: Entry, applied: Entry | undefined): Entry {
  const { term, index } =
    applied === undefined || shortfall(log, applied) === undefined ? log : applied;
  return { term, index };
}

/** Negative when `a` is older than `b`, 0 when both have the same log. */
export function compareRanks(a: Rank, b: Rank): number {
  return a.generation - b.generation || a.term - b.term || a.index - b.index;
}
