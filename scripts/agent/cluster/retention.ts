/**
 * Decides when a revision's retention has ended. The agents compact then, because etcd's own
 * compactor may choose a revision at which it loses keys (etcd#22376).
 */

import { retentionVariables } from "../../../components/contract/stored/memberConfig.ts";

const minuteMs = 60_000;

/** Which history is kept: the last `durationMs`, and `revisions` more before that. */
export interface Retention {
  readonly durationMs: number;
  readonly revisions: bigint;
  /** The time between two compactions, which is the same as in etcd's own compactor. */
  readonly intervalMs: number;
}

/** The revision that was the newest at the machine's uptime `at`, in milliseconds. */
export interface RevisionSample {
  readonly revision: bigint;
  readonly at: number;
}

/** Reads the retention from the desired state; undefined with `compaction: off`. */
export function parseRetention(
  environment: Readonly<Record<string, string>>,
): Retention | undefined {
  const minutes = environment[retentionVariables.minutes];
  if (minutes !== undefined) {
    const durationMs = Number(minutes) * minuteMs;
    return { durationMs, revisions: 0n, intervalMs: Math.min(durationMs, 60 * minuteMs) };
  }
  const revisions = environment[retentionVariables.revisions];
  if (revisions === undefined) return undefined;
  return { durationMs: 0, revisions: BigInt(revisions), intervalMs: 5 * minuteMs };
}

/**
 * The age at which a member compacts a sample. The leader's last compaction is at most one interval
 * behind the retention. A follower waits two, so it finds work only if the leader's agent is down.
 */
function computeExpiryMs({ durationMs, intervalMs }: Retention, isLeader: boolean): number {
  return isLeader ? durationMs : durationMs + 2 * intervalMs;
}

/** Keeps one sample for each interval, back to the newest that has expired for a follower. */
export function addRevisionSample(
  samples: readonly RevisionSample[],
  now: RevisionSample,
  retention: Retention,
): readonly RevisionSample[] {
  const expiryMs = computeExpiryMs(retention, false);
  const lastExpired = samples.findLastIndex(({ at }) => now.at - at >= expiryMs);
  const kept = samples.slice(Math.max(lastExpired, 0));
  const isSampleDue = now.at - (samples.at(-1)?.at ?? -Infinity) >= retention.intervalMs;
  return isSampleDue ? [...kept, now] : kept;
}

/** The revision up to which a member compacts now; undefined while all history is retained. */
export function findExpiredRevision(
  samples: readonly RevisionSample[],
  nowMs: number,
  retention: Retention,
  isLeader: boolean,
): bigint | undefined {
  const expiryMs = computeExpiryMs(retention, isLeader);
  const sample = samples.findLast(({ at }) => nowMs - at >= expiryMs);
  if (sample === undefined || sample.revision <= retention.revisions) return undefined;
  return sample.revision - retention.revisions;
}
