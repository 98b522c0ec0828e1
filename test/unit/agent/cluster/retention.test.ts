/** Tests when the agents compact, and that followers leave it to a leader whose agent works. */

import {
  addRevisionSample,
  findExpiredRevision,
  parseRetention,
  type RevisionSample,
} from "../../../../scripts/agent/cluster/retention.ts";

const minuteMs = 60_000;

const byMinutes = (minutes: number) => ({ ETCD_AGENT_RETENTION_MINUTES: String(minutes) });
const byCount = { ETCD_AGENT_RETENTION_REVISIONS: "500" };

/** Runs an agent beside a writer whose revision is the time plus 1, and yields each round. */
function* runRounds(
  environment: Record<string, string>,
  { isLeader = true, fromMs = 0, roundMs = 5000, untilMs = 0 },
) {
  const retention = parseRetention(environment);
  if (retention === undefined) throw new Error("compaction is off");
  let samples: readonly RevisionSample[] = [];
  for (let at = fromMs; at <= untilMs; at += roundMs) {
    samples = addRevisionSample(samples, { revision: BigInt(at + 1), at }, retention);
    yield { at, samples, expired: findExpiredRevision(samples, at, retention, isLeader) };
  }
}

/** Lists each compaction as its minute and its revision. */
function listCompactions(rounds: ReturnType<typeof runRounds>) {
  const minutesByRevision = new Map<bigint, number>();
  for (const { at, expired } of rounds) {
    if (expired !== undefined && !minutesByRevision.has(expired))
      minutesByRevision.set(expired, at / minuteMs);
  }
  return [...minutesByRevision].map(([revision, minute]) => [minute, revision]);
}

it("the leader compacts once an hour by default, to the revision of an hour ago", () => {
  expect(listCompactions(runRounds(byMinutes(60), { untilMs: 200 * minuteMs }))).toEqual([
    [60, 1n],
    [120, 3_600_001n],
    [180, 7_200_001n],
  ]);
});

it("a follower would do so two hours later", () => {
  const rounds = runRounds(byMinutes(60), { isLeader: false, untilMs: 260 * minuteMs });
  expect(listCompactions(rounds)).toEqual([
    [180, 1n],
    [240, 3_600_001n],
  ]);
});

it("by count, the leader compacts every five minutes, once there are enough revisions", () => {
  expect(listCompactions(runRounds(byCount, { untilMs: 12 * minuteMs }))).toEqual([
    [5, 299_501n],
    [10, 599_501n],
  ]);
});

it("has no retention with compaction off, or while etcd's own compactor runs", () => {
  expect(parseRetention({ ETCD_AUTO_COMPACTION_RETENTION: "0" })).toBeUndefined();
  expect(parseRetention({ ETCD_AUTO_COMPACTION_RETENTION: "1h" })).toBeUndefined();
});

it.each([1, 7, 60, 61, 90, 1440])(
  "with %d minutes, the leader keeps the whole retention and stays ahead of a follower",
  (minutes) => {
    const retentionMs = minutes * minuteMs;
    const timing = { roundMs: 5300, untilMs: 10 * retentionMs };
    const follower = [...runRounds(byMinutes(minutes), { ...timing, isLeader: false })];
    // The leader's agent starts later, so its samples lie between the follower's.
    const leader = [...runRounds(byMinutes(minutes), { ...timing, fromMs: 7 * timing.roundMs })];
    const wrong = leader.filter(
      ({ at, expired = 0n, samples }, round) =>
        expired > Math.max(0, at + 1 - retentionMs) ||
        expired < (follower[round + 7]?.expired ?? 0n) ||
        samples.length > Math.ceil(minutes / 60) + 4,
    );
    expect(wrong).toEqual([]);
    expect(follower.at(-1)?.expired).toBeDefined();
  },
);
