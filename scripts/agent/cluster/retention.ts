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

/** The revision that was the newest when the history's clock showed `at`. */
interface RevisionSample {
  readonly revision: bigint;
  readonly at: number;
}

/** A member's revision at a moment of its machine's uptime. */
interface RevisionObservation {
  readonly revision: bigint;
  readonly clusterId: string;
  readonly bootId: string;
  readonly uptimeMs: number;
}

/** The samples of one member, which outlast its machines, and the last observation. */
export interface RevisionHistory extends Omit<RevisionObservation, "revision"> {
  /**
   * The uptime of the member's machines, added up. It never runs ahead of the real time, whatever
   * the wall clock does, and stands still from the last observation of one boot to the first of the
   * next.
   */
  readonly clockMs: number;
  readonly samples: readonly RevisionSample[];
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
function addRevisionSample(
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

/** A restore changes the cluster's id, and begins a new history: its revisions are other writes. */
export function extendRevisionHistory(
  history: RevisionHistory | undefined,
  { revision, ...now }: RevisionObservation,
  retention: Retention,
): RevisionHistory {
  const before = history?.clusterId === now.clusterId ? history : undefined;
  const elapsedMs = before?.bootId === now.bootId ? now.uptimeMs - before.uptimeMs : 0;
  const clockMs = (before?.clockMs ?? 0) + Math.max(elapsedMs, 0);
  const samples = addRevisionSample(before?.samples ?? [], { revision, at: clockMs }, retention);
  return { ...now, clockMs, samples };
}

/** The revision up to which a member compacts now; undefined while all history is retained. */
export function findExpiredRevision(
  { samples, clockMs }: RevisionHistory,
  retention: Retention,
  isLeader: boolean,
): bigint | undefined {
  const expiryMs = computeExpiryMs(retention, isLeader);
  const sample = samples.findLast(({ at }) => clockMs - at >= expiryMs);
  if (sample === undefined || sample.revision <= retention.revisions) return undefined;
  return sample.revision - retention.revisions;
}
