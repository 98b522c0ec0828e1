/** Tests when the agent compacts, and that it stays ahead of etcd's own compactor. */

import {
  computeFallbackRetentionMinutes,
  trackRetention,
  type RevisionSample,
} from "../../../../scripts/agent/cluster/retention.ts";

const minuteMs = 60_000;

/** Runs an agent beside a writer whose revision is the time, and yields each round's outcome. */
function* runRounds(retentionMs: number, roundMs: number, durationMs: number) {
  let samples: readonly RevisionSample[] = [];
  for (let at = 0; at <= durationMs; at += roundMs) {
    const next = trackRetention(samples, { revision: BigInt(at), at }, retentionMs);
    samples = next.samples;
    yield { at, ...next };
  }
}

it("compacts once an hour by default, to the revision of an hour ago", () => {
  const firstRounds = new Map<bigint | undefined, number>();
  for (const { at, expired } of runRounds(60 * minuteMs, 5000, 200 * minuteMs)) {
    if (!firstRounds.has(expired)) firstRounds.set(expired, at / minuteMs);
  }
  expect([...firstRounds]).toEqual([
    [undefined, 0],
    [0n, 60],
    [3_600_000n, 120],
    [7_200_000n, 180],
  ]);
});

it.each([1, 7, 60, 61, 90, 1440])(
  "with %d minutes, keeps the whole retention and stays ahead of etcd",
  (minutes) => {
    const retentionMs = minutes * minuteMs;
    const fallbackMs = computeFallbackRetentionMinutes(retentionMs) * minuteMs;
    const wrong = [...runRounds(retentionMs, 5300, 4 * fallbackMs)].filter(
      ({ at, expired = -1n, samples }) =>
        expired > Math.max(-1, at - retentionMs) ||
        expired < at - fallbackMs ||
        samples.length > Math.ceil(minutes / 60) + 2,
    );
    expect(wrong).toEqual([]);
  },
);
