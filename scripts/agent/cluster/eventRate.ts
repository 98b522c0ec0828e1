/** Limits how many events a member uploads to the bucket. */

import {
  clusterEventLimits,
  type ClusterEvent,
} from "../../../components/contract/stored/events.ts";

/** Caps the events of one upload: keeps the first and last, and replaces the rest with a count. */
export function capEventsPerUpload(events: readonly ClusterEvent[]): readonly ClusterEvent[] {
  const half = clusterEventLimits.perObject / 2;
  const dropped = events.slice(half, -half);
  const [first] = dropped;
  if (first === undefined) return events;
  const text = `${dropped.length} events were left out, because there were too many`;
  return [
    ...events.slice(0, half),
    { at: first.at, kind: "dropped", text },
    ...events.slice(-half),
  ];
}

/** Token bucket for event uploads: the burst size, and the time to earn one more upload. */
const eventUploadRateLimit = { burst: 30, everyMs: 60_000 } as const;

/**
 * Charges one upload to the token bucket. Returns when the bucket will be full again, or undefined
 * if the upload has to wait.
 */
export function takeUploadToken(before: number, now: number): number | undefined {
  const after = Math.max(before, now) + eventUploadRateLimit.everyMs;
  return after - now > eventUploadRateLimit.burst * eventUploadRateLimit.everyMs
    ? undefined
    : after;
}
