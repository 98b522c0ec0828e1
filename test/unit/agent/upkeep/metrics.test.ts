/** Tests the metrics that members send. */

import {
  buildMetricData,
  computeMetricValues,
  type MemberMetricValues,
} from "../../../../scripts/agent/upkeep/metrics.ts";
import {
  parseEtcdCounters,
  computeEtcdRates,
  type EtcdCounters,
} from "../../../../scripts/agent/adapters/etcd/metrics.ts";
import type { UpkeepObservation } from "../../../../scripts/agent/upkeep/observe.ts";
import { config } from "../config.ts";
import { knownFacts as facts } from "../metricFacts.ts";
import { expectGolden } from "../../../support/golden.ts";

/** Two bounds are enough to tell how percentiles are made. */
function text(startedAt: number, fsync: readonly number[], leaderChanges: number): string {
  const [first = 0, second = 0, all = 0] = fsync;
  const histogram = (name: string): string =>
    [
      `# TYPE ${name} histogram`,
      `${name}_bucket{le="0.008"} ${first}`,
      `${name}_bucket{le="0.016"} ${second}`,
      `${name}_bucket{le="+Inf"} ${all}`,
      `${name}_sum 1.5`,
      `${name}_count ${all}`,
    ].join("\n");
  return [
    histogram("etcd_disk_wal_fsync_duration_seconds"),
    histogram("etcd_disk_backend_commit_duration_seconds"),
    'etcd_server_leader_changes_seen_total_of_another{a="b"} 9',
    `etcd_server_leader_changes_seen_total ${leaderChanges}`,
    `process_start_time_seconds ${startedAt}`,
    "",
  ].join("\n");
}

const counters = (...args: Parameters<typeof text>): EtcdCounters =>
  parseEtcdCounters(text(...args));

describe("etcd's own counts", () => {
  test("are read from its text format", () => {
    expect(counters(1.7e9, [90, 99, 100], 3)).toEqual({
      startedAt: 1.7e9,
      fsync: [
        { upTo: 0.008, count: 90 },
        { upTo: 0.016, count: 99 },
        { upTo: null, count: 100 },
      ],
      commit: [
        { upTo: 0.008, count: 90 },
        { upTo: 0.016, count: 99 },
        { upTo: null, count: 100 },
      ],
      leaderChanges: 3,
    });
  });

  test.each([
    "process_start_time_seconds",
    "etcd_server_leader_changes_seen_total ",
    "etcd_disk_wal_fsync_duration_seconds_bucket",
    "etcd_disk_backend_commit_duration_seconds_bucket",
  ])("without %s they are refused, not taken for zero", (name) => {
    const without = text(1, [1, 1, 1], 1)
      .split("\n")
      .filter((line) => !line.startsWith(name))
      .join("\n");
    expect(() => parseEtcdCounters(without)).toThrow(
      `etcd's metrics have no ${name.trim().replace("_bucket", "")}`,
    );
  });

  test("what is no number is refused", () => {
    expect(() =>
      parseEtcdCounters(text(1, [1, 1, 1], 1).replace(/0\.008"} 1/, '0.008"} x')),
    ).toThrow(/"count"[^]*expected number, received NaN/);
  });

  test("a percentile covers the time since the last look, interpolated within a bucket", () => {
    const before = counters(1, [1000, 1000, 1000], 2);
    // 100 more: 50 below 8 ms, 50 between 8 and 16 ms; the 99th of 100 is 49/50 into the second
    // bucket.
    const now = counters(1, [1050, 1100, 1100], 5);
    const rates = computeEtcdRates(before, now);
    expect(rates.fsyncP99).toBeCloseTo(8 + 8 * (49 / 50), 9);
    expect(rates.commitP99).toBeCloseTo(8 + 8 * (49 / 50), 9);
    expect(rates.leaderChanges).toBe(3);
  });

  test("an idle minute is not slow, and values beyond the last bound count as that bound", () => {
    const before = counters(1, [5, 5, 5], 2);
    expect(computeEtcdRates(before, before)).toEqual({
      fsyncP99: 0,
      commitP99: 0,
      leaderChanges: 0,
    });
    expect(computeEtcdRates(before, counters(1, [5, 5, 105], 2)).fsyncP99).toBe(16);
  });

  test("after a restart, counting starts again; the first leader counts as a change", () => {
    const before = counters(1, [1000, 1000, 1000], 7);
    const { fsyncP99, leaderChanges } = computeEtcdRates(before, counters(2, [0, 100, 100], 1));
    expect(fsyncP99).toBeCloseTo(15.92, 9);
    expect(leaderChanges).toBe(1);
  });

  test("the first look reports no leader changes", () => {
    expect(computeEtcdRates(undefined, counters(1, [100, 100, 100], 9))).toEqual({
      fsyncP99: 7.92,
      commitP99: 7.92,
      leaderChanges: 0,
    });
  });
});

/** `name {dimensions} = value`, the metrics' own dimensions without the cluster. */
function output(changes: Partial<MemberMetricValues> = {}): string[] {
  return buildMetricData({ ...facts, ...changes }).map(({ MetricName, Dimensions, Value }) => {
    const [cluster, ...rest] = Dimensions ?? [];
    expect(cluster).toEqual({ Name: "Cluster", Value: "etcd" });
    return `${MetricName ?? ""} {${rest.map(({ Value: of }) => of).join()}} = ${Value ?? ""}`;
  });
}

describe("metrics for CloudWatch", () => {
  test("of the member, and of the cluster what alarms ask of it as a whole", () => {
    expectGolden(import.meta.dirname, "metrics.txt", `${output().join("\n")}\n`);
  });

  test("unknown values are not sent, but the fact that they are unknown is", () => {
    const lines = output({ fsyncP99: undefined, backupAgeSeconds: undefined });
    expect(lines.filter((line) => /^(fsyncP99|backupAge)/.test(line))).toEqual([]);
    expect(lines.filter((line) => line.startsWith("unknown"))).toEqual([
      "unknown {m1} = 2",
      "unknown {} = 2",
    ]);
  });

  test("an unhealthy member is reported as unhealthy, not as one with unknown values", () => {
    const lines = output({ healthy: false, dbBytes: undefined, memberCount: undefined });
    expect(lines).toContain("unknown {m1} = 0");
    expect(lines).toContain("healthy {m1} = 0");
  });

  test("a wait has its name", () => {
    const waits = output({ waits: ["rollCall"] }).filter((line) => line.startsWith("waiting"));
    expect(waits).toEqual(["waiting {m1} = 1", "waiting {} = 1", "waiting {m1,rollCall} = 1"]);
  });
});

test("the journal is as old as its gap, even for a new leader that uploads", () => {
  const now = 10_000_000;
  const earlier = {
    since: now - 60_000,
    counters: undefined,
    newestAt: undefined,
    ownAt: undefined,
  };
  const age = (archiveGapSince: number | undefined): number | undefined => {
    const view = {
      machine: {},
      config: { ...config(), backup: { ...config().backup, journalSeconds: 1 } },
      own: { status: { id: "a", leader: "a", errors: [] } },
      members: [],
      archivedAt: now - 1000,
      archiveGapSince,
      now,
    };
    return computeMetricValues(view as unknown as UpkeepObservation, earlier, undefined)
      .journalAgeSeconds;
  };
  expect(age(undefined)).toBe(1);
  expect(age(now - 3_600_000)).toBe(3600);
  // The clock was set back, so only the time since the election is known.
  expect(age(now + 3_600_000)).toBe((now - earlier.since) / 1000);
});

test("the backup ages on a leader that has never reached the bucket, but not on a follower", () => {
  const now = 10_000_000;
  const earlier = {
    since: now - 60_000,
    counters: undefined,
    newestAt: undefined,
    ownAt: undefined,
  };
  const view = {
    machine: {},
    config: config(),
    members: [],
    now,
    bucketProblem: "denied",
  };
  const ageUnder = (leader: string) => {
    const own = { status: { id: "1", leader, errors: [] } };
    const seen = { ...view, own } as unknown as UpkeepObservation;
    return computeMetricValues(seen, earlier, undefined).backupAgeSeconds;
  };
  expect([ageUnder("1"), ageUnder("2")]).toEqual([60, undefined]);
});

test("notices of possible data loss that cannot be listed count as an unknown value", () => {
  const view = { machine: {}, config: config(), members: [], now: 0, own: { healthy: true } };
  const countUnknown = (listedFor: string | undefined) => {
    const dataLoss = { listedFor, times: [] };
    const earlier = { since: 0, counters: undefined, newestAt: 0, ownAt: 0, dataLoss };
    const values = computeMetricValues(view as unknown as UpkeepObservation, earlier, undefined);
    return buildMetricData(values).find(({ MetricName }) => MetricName === "unknown")?.Value ?? NaN;
  };
  expect(countUnknown(undefined) - countUnknown("this generation")).toBe(1);
});

test("a full root disk counts as a wait, which raises the alarm `waiting`", () => {
  const view = { machine: {}, config: config(), members: [], own: {}, isRootDiskFull: true };
  const earlier = { since: 0, counters: undefined, newestAt: 0, ownAt: 0 };
  expect(computeMetricValues(view as never, earlier, undefined).waits).toEqual(["rootDisk"]);
});

test.each([
  [{}, ["successor"]],
  [
    { agent: { state: "waiting", wait: "quorum" }, isRootDiskFull: true },
    ["quorum", "rootDisk", "successor"],
  ],
])("a missing successor counts as a wait, beside any other: %j", (others, names) => {
  const view = { machine: {}, config: config(), members: [], own: {}, hasNoSuccessor: true };
  const earlier = { since: 0, counters: undefined, newestAt: 0, ownAt: 0 };
  const sent = buildMetricData(
    computeMetricValues({ ...view, ...others } as never, earlier, undefined),
  )
    .filter(({ MetricName }) => MetricName === "waiting")
    .map(({ Dimensions, Value }) => [Dimensions?.[2]?.Value, Value]);
  expect(sent).toEqual([undefined, undefined, ...names].map((name) => [name, 1]));
});

test.each([
  [undefined, undefined, undefined],
  [undefined, { drilled: undefined }, true],
  ["timed out", undefined, false],
  ["timed out", { drilled: undefined }, false],
])("with unproven %p and drills %p, drillOk is %p", (unproven, drills, drillOk) => {
  const view = { machine: {}, config: config(), members: [], own: {} };
  const earlier = { since: 0, counters: undefined, newestAt: 0, ownAt: 0, unproven };
  expect(computeMetricValues(view as never, earlier, drills).drillOk).toBe(drillOk);
});
