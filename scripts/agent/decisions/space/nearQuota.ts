/**
 * Decides how a member keeps its own database below the quota. bbolt reuses the pages that a
 * compaction frees, so that alone usually stops the file's growth, and no member has to pause.
 */

import type { MemberStatus } from "../../cluster/memberList.ts";
import { computeQuotaHeadroomBytes, type MemberQuotaUsage } from "./noSpace.ts";

export interface SizeSample extends Pick<
  MemberStatus,
  "revision" | "dbSizeBytes" | "dbInUseBytes"
> {
  /** Milliseconds on a monotonic clock. */
  readonly at: number;
}

/** Growth is measured over this time, and its revisions are never compacted early. */
const sampleWindowMs = 10_000;

/** However fast the database grows, nothing is done while this share of the quota is left. */
const maxReserveShare = 0.3;

/** The share of the quota that a compaction or defragmentation should free, as each scans it all. */
const minGainShare = 0.1;

/** History is spared while the room lasts this long, unless only `minRoomShare` of the quota is left. */
const imminentMs = 300_000;
const minRoomShare = 0.01;

/** Adds a sample, and drops those that are not needed to span the window. */
export function addSizeSample(samples: readonly SizeSample[], now: SizeSample): SizeSample[] {
  const first = samples.findLastIndex(({ at }) => now.at - at >= sampleWindowMs);
  return [...samples.slice(Math.max(0, first)), now];
}

export interface SpaceForecast {
  readonly quotaBytes: number;
  /** The quota less the pages in use. */
  readonly roomBytes: number;
  /** With less room than this, NOSPACE is imminent. */
  readonly reserveBytes: number;
  /** Whether a compaction may be needed soon. */
  readonly isNear: boolean;
  /** Whether the room runs out soon at the pace of the latest interval, unlike after a burst. */
  readonly isRunningOut: boolean;
  /** `urgent` if the file grows although it has free pages, which are too scattered to be reused. */
  readonly defragmentation: "needless" | "useful" | "urgent";
  /** The revisions at the start and at the end of the window. */
  readonly recent: { readonly from: bigint; readonly to: bigint };
}

/** Extrapolates the samples; undefined until they span the window. */
export function forecastSpace(
  samples: readonly SizeSample[],
  quotaBytes: number,
): SpaceForecast | undefined {
  const [first, last] = [samples[0], samples.at(-1)];
  if (!first || !last || last.at - first.at < sampleWindowMs) return undefined;
  const hasFreePages = ({ dbSizeBytes, dbInUseBytes }: SizeSample): boolean =>
    dbSizeBytes - dbInUseBytes >= minGainShare * quotaBytes;
  let [usedBytes, usedMs, wastedBytes] = [0, 0, 0];
  for (const [index, after] of samples.slice(1).entries()) {
    const before = samples[index] ?? after;
    // An interval with a compaction says nothing about the writes.
    if (after.dbInUseBytes >= before.dbInUseBytes) {
      usedBytes += after.dbInUseBytes - before.dbInUseBytes;
      usedMs += after.at - before.at;
    }
    if (hasFreePages(before) && hasFreePages(after)) {
      wastedBytes += Math.max(0, after.dbSizeBytes - before.dbSizeBytes);
    }
  }
  // Time to notice, to outlast a backup's snapshot, and to scan the database.
  const leadMs = 20_000 + (10_000 * quotaBytes) / 2 ** 30;
  const addGrowth = (bytes: number, bytesPerMs: number): number =>
    Math.min(maxReserveShare * quotaBytes, bytes + bytesPerMs * leadMs);
  const headroomBytes = computeQuotaHeadroomBytes(quotaBytes);
  const reserveBytes = addGrowth(headroomBytes, usedBytes / Math.max(1, usedMs));
  // Half the headroom, so that a file whose growth a compaction has stopped is left alone.
  const fileReserveBytes = addGrowth(headroomBytes / 2, wastedBytes / (last.at - first.at));
  const isFileFull = quotaBytes - last.dbSizeBytes < fileReserveBytes;
  const urgency = wastedBytes > 0 ? "urgent" : "useful";
  const roomBytes = quotaBytes - last.dbInUseBytes;
  const previous = samples.at(-2) ?? first;
  const latestBytesPerMs = (last.dbInUseBytes - previous.dbInUseBytes) / (last.at - previous.at);
  return {
    quotaBytes,
    roomBytes,
    reserveBytes,
    isNear: usedBytes > 0 && roomBytes < 2 * reserveBytes,
    isRunningOut: roomBytes < Math.max(latestBytesPerMs * imminentMs, minRoomShare * quotaBytes),
    defragmentation: isFileFull && hasFreePages(last) ? urgency : "needless",
    recent: { from: first.revision, to: last.revision },
  };
}

/**
 * Whether to compact inside the retention.
 * @param hasRetention false with `compaction: off`
 * @param exhaustedRoomBytes the room after an attempt that ran out of history. Live data fills the
 * database then, and constant compactions would only break watches.
 */
export function shouldCompactEarly(
  { isNear, isRunningOut, roomBytes, reserveBytes }: SpaceForecast,
  hasRetention: boolean,
  exhaustedRoomBytes = Infinity,
): boolean {
  return (
    hasRetention &&
    isNear &&
    isRunningOut &&
    roomBytes < Math.min(reserveBytes, exhaustedRoomBytes / 2)
  );
}

export interface CompactionProgress {
  readonly compactRevision: bigint;
  readonly roomBytes: number;
  /** The durations of the steps that made no room. */
  readonly fruitlessStepsMs: readonly number[];
}

/** The time in fruitless steps after which the step size has doubled. */
const stepDoublingMs = 1500;

/**
 * Chooses the next revision to compact. etcd does not tell which revisions take the space, so the
 * oldest eighth goes first. Steps that cost time and make no room enlarge the next ones.
 */
export function chooseCompactionStep(
  { quotaBytes, reserveBytes, recent }: SpaceForecast,
  { compactRevision, roomBytes, fruitlessStepsMs }: CompactionProgress,
): bigint | "enough" | "exhausted" {
  if (roomBytes >= reserveBytes + minGainShare * quotaBytes) return "enough";
  const left = Number(recent.from - compactRevision);
  if (left <= 0) return roomBytes >= reserveBytes ? "enough" : "exhausted";
  const doublings = fruitlessStepsMs.reduce((sum, ms) => sum + Math.min(1, ms / stepDoublingMs), 0);
  // A step has to outrun the writers.
  const least = Number(recent.to - recent.from) / 4;
  const step = Math.min(left, Math.max(least, (left / 8) * 2 ** doublings));
  return compactRevision + BigInt(Math.ceil(step));
}

export type OwnDefragStep<T> =
  | { readonly kind: "wait" }
  | { readonly kind: "defragment"; readonly leader: T }
  | { readonly kind: "handOver"; readonly to: T };

/**
 * Decides whether this member may defragment now. A dead member is no obstacle, because a follower
 * still votes meanwhile. A cluster of one stops for it, so it waits until that cannot be avoided.
 *
 * @param members the voters that have a quorum
 */
export function chooseOwnDefragStep<T extends MemberQuotaUsage>(
  self: string,
  { defragmentation, quotaBytes }: SpaceForecast,
  { members, defragmenting }: { members: readonly T[]; defragmenting: readonly string[] },
  rosterSize: number,
): OwnDefragStep<T> {
  const own = members.find(({ name }) => name === self);
  const leader = members.find(({ isLeader }) => isLeader);
  if (!own || !leader || defragmenting.length > 0) return { kind: "wait" };
  if (!own.isLeader || (rosterSize === 1 && defragmentation === "urgent")) {
    return { kind: "defragment", leader };
  }
  // A successor that is as full would have to hand over again.
  const to = members.find(({ dbBytes }) => own.dbBytes - dbBytes > (minGainShare / 2) * quotaBytes);
  return to === undefined ? { kind: "wait" } : { kind: "handOver", to };
}
