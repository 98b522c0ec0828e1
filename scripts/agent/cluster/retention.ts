/**
 * Decides when the retention of `compaction: periodic` ends for a revision. The agent compacts then,
 * because etcd's own compactor may choose a revision at which it loses keys (etcd#22376).
 */

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;

/** The revision that was the newest at a time of the monotonic clock. */
export interface RevisionSample {
  readonly revision: bigint;
  readonly at: number;
}

/** Reads the retention from the desired state; undefined unless the mode is `periodic`. */
export function parseRetentionMs(
  environment: Readonly<Record<string, string>>,
): number | undefined {
  // The other modes have a number without a unit.
  const match = /^(\d+)([mh])$/.exec(environment["ETCD_AUTO_COMPACTION_RETENTION"] ?? "");
  if (match === null) return undefined;
  return Number(match[1]) * (match[2] === "h" ? hourMs : minuteMs);
}

/** The time between two compactions, which is the same as in etcd's own compactor. */
function computeIntervalMs(retentionMs: number): number {
  return Math.min(retentionMs, hourMs);
}

/**
 * The retention for etcd's own compactor, which takes over while the leader's agent is down. The
 * agent's last compaction is at most one interval behind the retention, so with two intervals more,
 * etcd only chooses revisions that are already compacted.
 */
export function computeFallbackRetentionMinutes(retentionMs: number): number {
  return (retentionMs + 2 * computeIntervalMs(retentionMs)) / minuteMs;
}

/**
 * Keeps one sample for each interval, and finds the newest revision whose retention has ended. That
 * sample stays in the list, so a follower knows it when it becomes the leader.
 */
export function trackRetention(
  samples: readonly RevisionSample[],
  now: RevisionSample,
  retentionMs: number,
): { readonly samples: readonly RevisionSample[]; readonly expired: bigint | undefined } {
  const isExpired = ({ at }: RevisionSample): boolean => now.at - at >= retentionMs;
  const expired = samples.filter(isExpired).slice(-1);
  const retained = samples.filter((sample) => !isExpired(sample));
  const isSampleDue = now.at - (samples.at(-1)?.at ?? -Infinity) >= computeIntervalMs(retentionMs);
  return {
    samples: [...expired, ...retained, ...(isSampleDue ? [now] : [])],
    expired: expired[0]?.revision,
  };
}
