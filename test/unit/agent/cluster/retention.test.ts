/** Tests when the agents compact, and that followers leave it to a leader whose agent works. */

import {
  extendRevisionHistory,
  findExpiredRevision,
  parseRetention,
  type RevisionHistory,
} from "../../../../scripts/agent/cluster/retention.ts";
import { Random } from "../../../model/random.ts";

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
  let history: RevisionHistory | undefined;
  for (let at = fromMs; at <= untilMs; at += roundMs) {
    const now = { revision: BigInt(at + 1), clusterId: "c", bootId: "b", uptimeMs: at };
    history = extendRevisionHistory(history, now, retention);
    const expired = findExpiredRevision(history, retention, isLeader);
    yield { at, samples: history.samples, expired };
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

/**
 * Runs three members for a year, in hourly rounds, beside a writer whose revision is the
 * minute. Every `rebootHours` on average, a member misses a round and comes back on a machine with
 * any uptime. The lead moves about daily, and a member loses its volume every 100 days.
 */
function simulateYear(retentionMinutes: number, rebootHours: number) {
  const retention = parseRetention(byMinutes(retentionMinutes));
  if (retention === undefined) throw new Error("compaction is off");
  const random = new Random(1);
  const members = [0, 1, 2].map(() => ({
    bootedAt: 0,
    bootId: "first",
    history: undefined as RevisionHistory | undefined,
  }));
  const result = { leastKept: Infinity, mostKept: 0, mostSamples: 0 };
  let leader = 0;
  let compacted = 0;
  for (let minute = 60; minute <= 365 * 1440; minute += 60) {
    if (random.int(24) === 0) leader = random.int(3);
    for (const [index, member] of members.entries()) {
      if (minute === (index + 1) * 100 * 1440) member.history = undefined;
      if (random.int(rebootHours) === 0) {
        Object.assign(member, { bootId: `${minute}`, bootedAt: minute - random.int(100_000) });
        continue;
      }
      const uptimeMs = (minute - member.bootedAt) * minuteMs;
      const now = { revision: BigInt(minute), clusterId: "c", bootId: member.bootId, uptimeMs };
      member.history = extendRevisionHistory(member.history, now, retention);
      const expired = findExpiredRevision(member.history, retention, index === leader);
      compacted = Math.max(compacted, Number(expired ?? 0n));
      result.mostSamples = Math.max(result.mostSamples, member.history.samples.length);
    }
    if (compacted > 0) result.leastKept = Math.min(result.leastKept, minute - compacted);
    result.mostKept = Math.max(result.mostKept, minute - compacted);
  }
  return result;
}

it.each([
  { minutes: 60, rebootHours: 168, leastKept: 60, mostKept: 180, mostSamples: 4 },
  { minutes: 10_080, rebootHours: 24, leastKept: 10_200, mostKept: 11_700, mostSamples: 171 },
  { minutes: 43_200, rebootHours: 168, leastKept: 43_200, mostKept: 43_800, mostSamples: 723 },
])(
  "a year with a retention of $minutes minutes and a reboot every $rebootHours hours keeps $leastKept to $mostKept minutes",
  ({ minutes, rebootHours, ...expected }) => {
    expect(simulateYear(minutes, rebootHours)).toEqual(expected);
  },
);
