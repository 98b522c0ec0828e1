/** Finds overlaps and gaps in the log archive from the keys alone, without a download. */

import type { LogArchiveObject } from "./archiveKey.ts";
import type { LeadersByTerm } from "./leaderReports.ts";
import { compareLogPositions, type LogPosition } from "./logPosition.ts";

/** The longest gapless run of archived log after a position. */
export interface GaplessLog {
  /** The archive objects in log order; each continues or overlaps those before it. */
  readonly objects: readonly LogArchiveObject[];
  /** The last entry; the position itself if no object continues it. */
  readonly end: LogPosition;
  /** The entries that are missing, if there are later objects. */
  readonly gap?: LogArchiveGap;
}

/** A range of log entries that is missing from the archive. */
export interface LogArchiveGap {
  readonly first: number;
  readonly last: number;
  /** Key of the first archive object after the gap. */
  readonly before: string;
}

/**
 * Keeps the archive objects whose uploader was leader in their entries' term or later: only a
 * leader knows what is committed. A majority must have named that leader, because a compromised
 * member can upload anything under its own name.
 */
export function selectLeaderUploads(
  objects: readonly LogArchiveObject[],
  leaders: LeadersByTerm,
): LogArchiveObject[] {
  const last = mapLeadersToLastTerm(leaders);
  return objects.flatMap((object) => {
    const ledIn = last.get(object.member) ?? 0;
    return ledIn >= object.rank.term ? [{ ...object, ledIn }] : [];
  });
}

/**
 * Keeps the objects from before the first term with a reported leader, for a copy of a bucket.
 * Members report the leader once per term, and S3 replicates only objects written after replication
 * was set up.
 */
export function selectUnreportedUploads(
  objects: readonly LogArchiveObject[],
  leaders: LeadersByTerm,
): LogArchiveObject[] {
  const firstReported = Math.min(...leaders.keys());
  return objects.filter(({ rank }) => rank.term < firstReported);
}

/** The last term in which each leader led. */
export function mapLeadersToLastTerm(leaders: LeadersByTerm): ReadonlyMap<string, number> {
  const last = new Map<string, number>();
  for (const [term, leader] of leaders) last.set(leader, Math.max(term, last.get(leader) ?? 0));
  return last;
}

/**
 * Returns a test for entries that a former leader forged to hide a later leader's log. Forged
 * entries reach past the index at which a later term began; committed entries never do.
 */
export function buildForgeryDetector(
  log: readonly LogArchiveObject[],
): (copy: { readonly rank: LogPosition; readonly ledIn?: number | undefined }) => boolean {
  const begins = new Map<number, number>();
  for (const { first, rank } of log) {
    begins.set(rank.term, Math.min(first, begins.get(rank.term) ?? first));
  }
  const terms = [...begins];
  return ({ rank, ledIn = rank.term }) =>
    terms.some(([term, first]) => term > ledIn && first <= rank.index);
}

/**
 * Finds the longest gapless run of archived log after a position. Among the objects that continue
 * it, the latest leader's win, because its log has everything committed before; among those, the
 * one that reaches furthest. It ignores other generations, forged objects, and objects with a lower
 * term than the entries before them, because terms never decrease in a log.
 */
export function findGaplessLog(after: LogPosition, all: readonly LogArchiveObject[]): GaplessLog {
  const own = all.filter(({ rank }) => rank.generation === after.generation);
  const isForged = buildForgeryDetector(own);
  const behind = own
    .filter((object) => object.rank.index > after.index && !isForged(object))
    .sort(
      (a, b) =>
        a.first - b.first || compareLogPositions(b.rank, a.rank) || (a.key < b.key ? -1 : 1),
    );
  const objects: LogArchiveObject[] = [];
  let end = after;
  let place = 0;
  /** The object that reaches furthest for each leader, keyed by its last term. */
  const furthest = new Map<number, LogArchiveObject>();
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

/** The entries after a position, up to `last`. */
export interface MissingRange {
  readonly after: LogPosition;
  readonly last: number;
}

/** Lists what the objects lack of the log between a position and entry `last`, in log order. */
export function listMissingRanges(
  from: LogPosition,
  all: readonly LogArchiveObject[],
  last: number,
): MissingRange[] {
  const ranges: MissingRange[] = [];
  for (let log = findGaplessLog(from, all); log.end.index < last;) {
    const index = Math.min(log.gap?.last ?? last, last);
    ranges.push({ after: log.end, last: index });
    log = findGaplessLog({ ...log.end, index }, all);
  }
  return ranges;
}

/** One page of a listing has this much of the long-term copy, and none of it has expired. */
const searchedArchiveMs = 12 * 3_600_000;

/**
 * Where to start listing the long-term copy for what leaders may still be uploading.
 *
 * @param backups sorted newest first
 */
export function findSearchOrigin(
  backups: readonly { readonly rank: LogPosition; readonly takenAt: number }[],
  generation: number,
  now: number,
): LogPosition {
  const old = backups.find(
    ({ rank, takenAt }) => rank.generation === generation && now - takenAt > searchedArchiveMs,
  );
  return old?.rank ?? { generation, term: 0, index: 0 };
}

/** All entries up to `index` were known to be committed at `at`, in milliseconds since 1970. */
export interface CommitTime {
  readonly index: number;
  readonly at: number;
}

/**
 * The earliest known commit times for the gapless log after a position, in log order. They never
 * decrease, because an entry was committed no later than any entry after it. Superseded objects
 * count too: a new leader may upload the old leader's last entries again, with a later time.
 */
export function listCommitTimes(
  after: LogPosition,
  all: readonly LogArchiveObject[],
): CommitTime[] {
  const own = all.filter(({ rank }) => rank.generation === after.generation);
  const isForged = buildForgeryDetector(own);
  const { end } = findGaplessLog(after, own);
  let at = Infinity;
  return own
    .filter(({ rank }) => rank.index > after.index && rank.index <= end.index)
    .filter((object) => !isForged(object))
    .sort((a, b) => b.rank.index - a.rank.index)
    .map(({ rank, committedAt }) => ({ index: rank.index, at: (at = Math.min(at, committedAt)) }))
    .reverse();
}

/** Size of the unbroken log after a position, up to an entry. */
export function sumArchivedLogBytes(
  after: LogPosition,
  all: readonly LogArchiveObject[],
  upTo = Infinity,
): number {
  return findGaplessLog(after, all)
    .objects.filter(({ first }) => first <= upTo)
    .reduce((sum, { bytes = 0 }) => sum + bytes, 0);
}

/** The last index of the archived log after `index` that fits within the object and byte limits. */
export function findLastIndexWithinLimits(
  objects: readonly LogArchiveObject[],
  index: number,
  limits: { readonly objects: number; readonly bytes: number },
): number {
  let [end, sum] = [index, 0];
  const later = objects.filter(({ rank }) => rank.index > index).slice(0, limits.objects);
  for (const { rank, bytes = 0 } of later) {
    if (sum >= limits.bytes) break;
    [end, sum] = [rank.index, sum + bytes];
  }
  return end;
}
