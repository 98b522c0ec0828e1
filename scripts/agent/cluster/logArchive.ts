/** Finds overlaps and gaps in the log archive from the keys alone, without a download. */

import type { ArchiveObject } from "./archiveKey.ts";
import type { Leaders } from "./leaders.ts";
import { compareRanks, type Rank } from "./logPosition.ts";

/** The longest unbroken log after a position. */
export interface UnbrokenLog {
  /** In log order. Each one continues or overlaps the ones before it. */
  readonly objects: readonly ArchiveObject[];
  /** The last entry; the position itself if no object continues it. */
  readonly end: Rank;
  /** The entries that are missing, if there are later objects. */
  readonly gap?: Gap;
}

/** Entries that are in no object. */
export interface Gap {
  readonly first: number;
  readonly last: number;
  /** Key of the first object after them. */
  readonly before: string;
}

/**
 * The objects whose writer was leader in the term of their entries or later. Only a leader knows what is committed. A majority must have named it,
 * because a compromised member may write anything under its own name.
 */
export function writtenByLeaders(
  objects: readonly ArchiveObject[],
  leaders: Leaders,
): ArchiveObject[] {
  const last = lastTerms(leaders);
  return objects.flatMap((object) => {
    const ledIn = last.get(object.member) ?? 0;
    return ledIn >= object.rank.term ? [{ ...object, ledIn }] : [];
  });
}

/** The last term in which each leader led. */
export function lastTerms(leaders: Leaders): ReadonlyMap<string, number> {
  const last = new Map<string, number>();
  for (const [term, leader] of leaders) last.set(leader, Math.max(term, last.get(leader) ?? 0));
  return last;
}

/**
 * Detects entries that a former leader forged to hide a later leader's log. They reach past the index at which, according to that log, a later term
 * began. Entries that were really committed never do.
 */
export function inventions(
  log: readonly ArchiveObject[],
): (copy: { readonly rank: Rank; readonly ledIn?: number | undefined }) => boolean {
  const begins = new Map<number, number>();
  for (const { first, rank } of log) {
    begins.set(rank.term, Math.min(first, begins.get(rank.term) ?? first));
  }
  const terms = [...begins];
  return ({ rank, ledIn = rank.term }) =>
    terms.some(([term, first]) => term > ledIn && first <= rank.index);
}

/**
 * Finds the longest unbroken log after a position. Of the objects that continue it, those of the latest leader count, because its log has everything
 * that was committed before; and of those the one that reaches furthest. Objects of other generations are ignored, and so are forged ones, and
 * objects with a lower term than the entries before them, because terms never fall in a log.
 */
export function unbrokenLog(after: Rank, all: readonly ArchiveObject[]): UnbrokenLog {
  const own = all.filter(({ rank }) => rank.generation === after.generation);
  const isInvented = inventions(own);
  const behind = own
    .filter((object) => object.rank.index > after.index && !isInvented(object))
    .sort((a, b) => a.first - b.first || compareRanks(b.rank, a.rank) || (a.key < b.key ? -1 : 1));
  const objects: ArchiveObject[] = [];
  let end = after;
  let place = 0;
  /** The object that reaches furthest for each leader, keyed by its last term. */
  const furthest = new Map<number, ArchiveObject>();
  for (;;) {
    for (let next = behind[place]; next && next.first <= end.index + 1; next = behind[place]) {
      const led = next.ledIn ?? next.rank.term;
      const reaches = next.rank.index > (furthest.get(led)?.rank.index ?? 0);
      if (reaches && next.rank.term >= end.term) furthest.set(led, next);
      place += 1;
    }
    const [best] = [...furthest]
      .filter(([, { rank }]) => rank.index > end.index && rank.term >= end.term)
      .sort(([a], [b]) => b - a);
    if (best === undefined) break;
    objects.push(best[1]);
    end = best[1].rank;
  }
  const next = behind.slice(place).find(({ rank }) => rank.term >= end.term);
  return next === undefined
    ? { objects, end }
    : { objects, end, gap: { first: end.index + 1, last: next.first - 1, before: next.key } };
}

/** All entries up to `index` were known to be committed at `at`, in milliseconds since 1970. */
export interface CommitTime {
  readonly index: number;
  readonly at: number;
}

/**
 * The earliest known times for the unbroken log after a position, in log order; they never fall. An entry was committed no later than any
 * entry after it. Objects that `unbrokenLog` skips count too: a new leader may upload the old leader's last entries again, with a later time.
 */
export function commitTimes(after: Rank, all: readonly ArchiveObject[]): CommitTime[] {
  const own = all.filter(({ rank }) => rank.generation === after.generation);
  const isInvented = inventions(own);
  const { end } = unbrokenLog(after, own);
  let at = Infinity;
  return own
    .filter(({ rank }) => rank.index > after.index && rank.index <= end.index)
    .filter((object) => !isInvented(object))
    .sort((a, b) => b.rank.index - a.rank.index)
    .map(({ rank, committedAt }) => ({ index: rank.index, at: (at = Math.min(at, committedAt)) }))
    .reverse();
}

/** Size of the unbroken log after a position, up to an entry. */
export function logBytes(after: Rank, all: readonly ArchiveObject[], upTo = Infinity): number {
  return unbrokenLog(after, all)
    .objects.filter(({ first }) => first <= upTo)
    .reduce((sum, { bytes = 0 }) => sum + bytes, 0);
}

/** The end of the unbroken log that follows an entry, as far as it fits into a number of objects and of bytes. */
export function endWithin(
  objects: readonly ArchiveObject[],
  index: number,
  most: { readonly objects: number; readonly bytes: number },
): number {
  let [end, sum] = [index, 0];
  const later = objects.filter(({ rank }) => rank.index > index).slice(0, most.objects);
  for (const { rank, bytes = 0 } of later) {
    if (sum >= most.bytes) break;
    [end, sum] = [rank.index, sum + bytes];
  }
  return end;
}
