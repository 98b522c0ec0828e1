/**
 * Tests every alarm against the agent's real metrics: it is raised on time for its cause, and stays
 * quiet otherwise.
 */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parser } from "@prometheus-io/lezer-promql";
import { parse } from "yaml";

import type { AlarmSettings } from "../../../components/plan/monitoring/alarm.ts";
import { defineAlarms } from "../../../components/plan/monitoring/alarms.ts";
import { buildCloudWatchAlarms } from "../../../components/plan/monitoring/cloudWatchAlarms.ts";
import { listMemberNames } from "../../../components/plan/network/layout.ts";
import { buildDashboardBody } from "../../../components/plan/monitoring/dashboard.ts";
import { resolveClusterOptions } from "../../../components/plan/settings/options.ts";
import { formatPrometheusRules } from "../../../components/plan/monitoring/prometheusRules.ts";
import {
  buildVolumeHangDatum,
  buildLossDatum,
  buildMetricData,
  type MemberMetricValues,
} from "../../../scripts/agent/upkeep/metrics.ts";
import { withAlarmRunbooks } from "../../../scripts/build/pages/alarmRunbooks.ts";
import {
  evaluateMOutOfN,
  MetricDataStore,
  evaluateAlarmAt,
} from "../../../lab/front/alarmEvaluation.ts";
import { lossAlarmMs } from "../../../scripts/agent/decisions/member/resourceLosses.ts";
import { expectGolden } from "../../support/golden.ts";

const basisOf = (size: number): AlarmSettings =>
  resolveClusterOptions("etcd", {
    region: "eu-central-1",
    size,
    adminCidrs: [],
    backup: { secondRegion: "eu-west-1" },
  });
const basis = basisOf(3);
/** The alarms on the agents' metrics. */
const made = (of: AlarmSettings) =>
  defineAlarms({ ...of, loadBalancer: false, bastion: { create: false } }).flatMap((row) =>
    buildCloudWatchAlarms(row, of).map(({ alarm }) => alarm),
  );

/** What a member that is well says at some minute of an ordinary day. */
function wellAt(minute: number, member: string, size: number): MemberMetricValues {
  return {
    cluster: "etcd",
    member,
    healthy: true,
    hasLeader: true,
    isLeader: member === "m1",
    dbBytes: 2 ** 30,
    inUseBytes: 2 ** 29,
    quotaBytes: 2 ** 31,
    noSpace: false,
    corrupt: false,
    possibleDataLoss: false,
    memoryUsedPercent: 85,
    backupAgeSeconds: (minute % 16) * 60,
    drillOk: true,
    drillAgeSeconds: ((minute + 1400) % 1445) * 60,
    certificateDaysLeft: 30,
    rosterSeen: size,
    rosterExpected: size,
    memberCount: size,
    clusterIdMismatch: 0,
    journalAgeSeconds: member === "m1" ? 60 : 0,
    copyLagSeconds: (minute % 31) * 60,
    fsyncP99: 9.9,
    commitP99: 24.9,
    leaderChanges: 0,
    generation: 1,
    phase: "open",
    waits: [],
    distrusted: among(member, size),
  };
}

/** What a member says of the others. */
const among = (member: string, size: number, ...distrusted: readonly string[]) =>
  Object.fromEntries(
    listMemberNames(size).flatMap((name) =>
      name === member ? [] : [[name, distrusted.includes(name)]],
    ),
  );

type Change = (
  minute: number,
  member: string,
) => Partial<MemberMetricValues> | "silent" | "hangs" | "lost";

/** Minutes of health before a cause, in which every alarm has all the data it looks at. */
const before = 60;

/**
 * What the members publish, once a minute, each at its own second. The cause begins at minute 0.
 */
function published(
  change: Change,
  minutes: number,
  size = 3,
  from = -before,
  delaySeconds = 0,
): MetricDataStore {
  const recorded = new MetricDataStore();
  for (let minute = from; minute < minutes; minute += 1) {
    listMemberNames(size).forEach((member, at) => {
      const changes = minute < 0 ? {} : change(minute, member);
      if (changes !== "silent") {
        const facts = {
          ...wellAt(minute + before, member, size),
          ...(typeof changes === "string" ? {} : changes),
        };
        const Timestamp = new Date((minute * 60 + 2 + 2 * at) * 1000);
        const data = [
          ...buildMetricData(facts),
          ...(changes === "hangs" ? [buildVolumeHangDatum("etcd", 1)] : []),
          ...(changes === "lost" ? [buildLossDatum("etcd", 1)] : []),
        ];
        recorded.add(
          data.map((datum) => ({ ...datum, Timestamp })),
          delaySeconds,
        );
      }
    });
  }
  return recorded;
}

/**
 * Which alarms were ever raised, and after how many minutes first; and those still raised at the
 * end.
 */
function raised(recorded: MetricDataStore, minutes: number, of = basis, createdAt = -before * 60) {
  const first: Record<string, number> = {};
  const last: string[] = [];
  for (const alarm of made(of)) {
    let state;
    for (let minute = -1; minute < minutes; minute += 1) {
      state = evaluateAlarmAt(alarm, recorded, (minute + 1) * 60, createdAt) ?? state;
      if (state === "ALARM") {
        first[alarm.name] ??= minute + 1;
        if (minute === minutes - 1) {
          last.push(alarm.name);
        }
      }
    }
  }
  return { first, last };
}

const dead = {
  healthy: false,
  hasLeader: false,
  isLeader: false,
  dbBytes: undefined,
  inUseBytes: undefined,
  noSpace: undefined,
  corrupt: undefined,
  drillOk: undefined,
  drillAgeSeconds: undefined,
  memberCount: undefined,
  clusterIdMismatch: undefined,
  fsyncP99: undefined,
  commitP99: undefined,
  leaderChanges: undefined,
} as const;
const only =
  (
    member: string,
    changes: Partial<MemberMetricValues>,
    others: Partial<MemberMetricValues> = {},
  ): Change =>
  (_, each) =>
    each === member ? changes : others;
const all =
  (changes: Partial<MemberMetricValues>): Change =>
  () =>
    changes;

describe("CloudWatch's rules, as its user guide tabulates them", () => {
  const points = (text: string) =>
    Array.from(text)
      .reverse()
      .map((each) => (each === "X" ? "breaching" : each === "0" ? "fine" : undefined));
  test.each([
    ["0-X-X", 3, "OK", "OK", "OK"],
    ["0----", 3, "OK", "OK", "OK"],
    ["-----", 3, "ALARM", "OK", undefined],
    ["0XX-X", 3, "ALARM", "ALARM", "ALARM"],
    ["--X--", 3, "ALARM", "OK", undefined],
    ["0-X-X", 2, "ALARM", "ALARM", "ALARM"],
    ["00X0X", 2, "ALARM", "ALARM", "ALARM"],
    ["0-X--", 2, "ALARM", "OK", "OK"],
    ["----0", 2, "ALARM", "OK", "OK"],
    ["---X-", 2, "ALARM", "OK", undefined],
  ] as const)("%s, %i of 3: %s, %s, %s", (text, datapoints, ...states) => {
    expect(
      ["breaching", "notBreaching", "ignore"].map((missing) =>
        evaluateMOutOfN(points(text), 3, datapoints, missing),
      ),
    ).toEqual(states);
  });
});

describe("quiet in health", () => {
  test.each([1, 3, 5, 7])("a day of %i members: no alarm at any minute", (size) => {
    const minutes = 300;
    const { first } = raised(published(all({}), minutes, size), minutes, basisOf(size));
    expect(first).toEqual({});
  });

  describe.each([0, 120])("a new cluster whose metrics are readable after %i s", (delay) => {
    const firstSamples: [string, ReturnType<Change>][] = [
      ["is healthy", { leaderChanges: 1 }],
      ["comes a minute late", "silent"],
      ["is slow", { fsyncP99: 400, commitP99: 400 }],
      ["is from before the election", { ...dead, rosterSeen: 0, waits: ["quorum"] }],
    ];
    test.each(firstSamples)("and whose first sample %s", (_, sample) => {
      const young: Change = (at) =>
        at === 0 ? sample : { backupAgeSeconds: at * 60, drillAgeSeconds: at * 60 };
      for (const size of [1, 3]) {
        expect(raised(published(young, 30, size, 0, delay), 30, basisOf(size), 0).first).toEqual(
          {},
        );
      }
    });
  });

  const harmless: [string, Change][] = [
    [
      "a machine replaced: silent for four minutes",
      (at, of) => (of !== "m2" ? (at < 4 ? { rosterSeen: 2 } : {}) : at < 4 ? "silent" : {}),
    ],
    [
      "a roll of all members: three leaders in a quarter of an hour",
      (at) => ({ leaderChanges: [1, 7, 13].includes(at) ? 1 : 0 }),
    ],
    [
      "an election under the look of one minute",
      (at) => (at === 3 ? { hasLeader: false, healthy: false } : {}),
    ],
    ["a member added, the next one ten minutes later", (at) => ({ memberCount: at < 10 ? 4 : 3 })],
    ["a wait of fourteen minutes", (at) => (at < 14 ? { waits: ["quorum"] } : {})],
    [
      "S3 away for half an hour: the last known backup ages",
      (at) => (at < 30 ? { backupAgeSeconds: (14 + at) * 60 } : {}),
    ],
    ["slow syncs for nine minutes", (at) => (at < 9 ? { fsyncP99: 400, commitP99: 400 } : {})],
    ["a NOSPACE that its cure took back", (at) => (at < 6 ? { noSpace: true } : {})],
    ["four fifths of the quota, exactly", all({ dbBytes: Math.floor(0.8 * 2 ** 31) })],
    ["a backup as old as is allowed", all({ backupAgeSeconds: 45 * 60 })],
    ["a proven backup as old as is allowed", all({ drillAgeSeconds: 49 * 3600 })],
  ];
  test.each(harmless)("%s", (_, change) => {
    expect(raised(published(change, 60), 60).first).toEqual({});
  });
});

describe("raised for its cause only", () => {
  const causes: [string, Change, Record<string, number>][] = [
    [
      "a quorum of etcds dead, their agents alive",
      (_, of) =>
        of === "m1"
          ? { healthy: false, hasLeader: false, rosterSeen: 1 }
          : { ...dead, rosterSeen: 1 },
      {
        "etcd-no-leader": 2,
        "etcd-quorum-at-risk": 5,
        "etcd-m1-member-down": 10,
        "etcd-m2-member-down": 10,
        "etcd-m3-member-down": 10,
      },
    ],
    [
      "a machine gone",
      (_, of) => (of === "m2" ? "silent" : { rosterSeen: 2 }),
      { "etcd-quorum-at-risk": 5, "etcd-m2-member-down": 12 },
    ],
    [
      "an etcd dead, its agent alive",
      only("m3", { ...dead, rosterSeen: 2 }, { rosterSeen: 2 }),
      { "etcd-quorum-at-risk": 5, "etcd-m3-member-down": 10 },
    ],
    [
      "a member that accepts no new connection",
      only("m3", { healthy: false, connectionsAtLimit: 420, rosterSeen: 2 }, { rosterSeen: 2 }),
      { "etcd-quorum-at-risk": 5, "etcd-m3-member-down": 10 },
    ],
    [
      "leaders that come and go",
      (at) => ({ leaderChanges: at % 3 === 0 ? 1 : 0 }),
      { "etcd-leader-changes": 10 },
    ],
    ["a member too many", all({ memberCount: 4 }), { "etcd-members-unexpected": 26 }],
    ["a member too few", all({ memberCount: 2 }), { "etcd-members-unexpected": 30 }],
    ["two clusters", only("m1", { clusterIdMismatch: 1 }), { "etcd-cluster-id-mismatch": 2 }],
    [
      "two that were taken over, one of which accuses the third",
      (_, of) => ({ distrusted: among(of, 3, ...(of === "m1" ? ["m2", "m3"] : ["m1", "m2"])) }),
      {
        "etcd-m1-member-distrusted": 3,
        "etcd-m2-member-distrusted": 3,
        "etcd-m3-member-distrusted": 3,
      },
    ],
    ["a volume that hangs", (_, of) => (of === "m2" ? "hangs" : {}), { "etcd-volume-hangs": 1 }],
    [
      "a lost machine or volume",
      (_, of) => (of === "m2" ? "lost" : {}),
      { "etcd-machine-or-volume-lost": 1 },
    ],
    ["a named wait that lasts", only("m2", { waits: ["rollCall"] }), { "etcd-waiting": 15 }],
    [
      "an agent that cannot read etcd's metrics",
      only("m2", { fsyncP99: undefined }),
      { "etcd-facts-missing": 15 },
    ],
    ["data that differs", only("m2", { corrupt: true }), { "etcd-corrupt": 1 }],
    [
      "a repair that may have lost writes",
      only("m2", { possibleDataLoss: true }),
      { "etcd-possible-data-loss": 1 },
    ],
    ["damaged values", only("m2", { valuesDamaged: true }), { "etcd-values-damaged": 1 }],
    [
      "a database near its quota",
      only("m2", { dbBytes: Math.ceil(0.8 * 2 ** 31) }),
      { "etcd-db-near-quota": 6 },
    ],
    ["a quota used up", all({ noSpace: true }), { "etcd-no-space": 10 }],
    ["one slow disk: the log", only("m3", { fsyncP99: 10.1 }), { "etcd-fsync-slow": 10 }],
    ["little memory", only("m3", { memoryUsedPercent: 86 }), { "etcd-memory-low": 1 }],
    ["one slow disk: the database", only("m3", { commitP99: 25.1 }), { "etcd-commit-slow": 10 }],
    [
      "backups that stopped",
      (at) => ({ backupAgeSeconds: (12 + at) * 60 }),
      // Older than 45 minutes from minute 34 on, for five minutes.
      { "etcd-backup-old": 249 },
    ],
    [
      "a leader whose log does not reach the bucket",
      (at, of) => (of === "m1" ? { journalAgeSeconds: at * 60 } : {}),
      // Older than 61 seconds from minute 2 on, for five minutes.
      { "etcd-journal-old": 7 },
    ],
    [
      "a backup that does not reach the second region",
      (at) => ({ copyLagSeconds: at * 60 }),
      { "etcd-copy-behind": 36 },
    ],
    ["a backup that is not right", all({ drillOk: false }), { "etcd-drill-failed": 2 }],
    [
      "no drill for two days and two hours",
      all({ drillAgeSeconds: 50 * 3600 }),
      { "etcd-drill-old": 11 },
    ],
    [
      "a certificate that ends",
      only("m1", { certificateDaysLeft: 29 }),
      { "etcd-certificate-ending": 11 },
    ],
  ];
  test.each(causes)("%s", (_, change, expected) => {
    const minutes = Math.max(20, ...Object.values(expected)) + 1;
    expect(raised(published(change, minutes), minutes).first).toEqual(expected);
  });

  test("every alarm has a cause in this table", () => {
    const covered = new Set(causes.flatMap(([, , expected]) => Object.keys(expected)));
    expect(
      made(basis)
        .map(({ name }) => name)
        .sort(),
    ).toEqual([...covered].sort());
  });

  test.each(causes)("%s: ends with its cause", (_, change, expected) => {
    const lasts = Math.max(20, ...Object.values(expected));
    const minutes = lasts + 60;
    const ended: Change = (at, of) => (at < lasts ? change(at, of) : {});
    expect(raised(published(ended, minutes), minutes).last).toEqual([]);
  });

  const membersDown = (noLeader: number, atRisk: number, down: number) => ({
    "etcd-no-leader": noLeader,
    "etcd-quorum-at-risk": atRisk,
    "etcd-m1-member-down": down,
    "etcd-m2-member-down": down,
    "etcd-m3-member-down": down,
  });

  test("a cluster that falls silent: members are down, and nothing else", () => {
    const recorded = published(() => "silent", 60);
    expect(raised(recorded, 60).first).toEqual(membersDown(4, 7, 12));
  });

  test("a cluster that never sends a metric: the same, after the warm-up", () => {
    expect(raised(new MetricDataStore(), 60, basis, 0).first).toEqual(membersDown(5, 5, 5));
  });

  test("one slow sample before silence does not blame the disk", () => {
    const slowThenSilent: Change = (at) =>
      at === 0 ? { fsyncP99: 400, commitP99: 400 } : "silent";
    expect(raised(published(slowThenSilent, 60), 60).first).toEqual(membersDown(5, 8, 13));
  });

  test("silence does not clear an alarm about the data", () => {
    const corruptThenSilent: Change = (at) => (at === 0 ? { corrupt: true } : "silent");
    expect(raised(published(corruptThenSilent, 60), 60).last).toContain("etcd-corrupt");
  });
});

describe("the table", () => {
  test("CloudWatch's alarms of three members", () => {
    expectGolden(import.meta.dirname, "alarms.json", `${JSON.stringify(made(basis), null, 2)}\n`);
  });

  test("metric math is asked about several members only", () => {
    const lists = (size: number) =>
      made(basisOf(size)).flatMap(({ name, metricName, metricQueries = [] }) =>
        name === "etcd-leader-changes" ? [metricName ?? metricQueries[0]?.expression] : [],
      );
    expect([lists(1), lists(3)]).toEqual([["leaderChanges"], ["MAX([m1, m2, m3])"]]);
  });

  test("one member is no quorum at risk; seven stay below what metric math takes", () => {
    const names = (size: number) => made(basisOf(size)).map(({ name }) => name);
    expect(names(1)).not.toContain("etcd-quorum-at-risk");
    expect(names(7).filter((name) => name.endsWith("member-down"))).toHaveLength(7);
    for (const { metricQueries = [] } of made(basisOf(7))) {
      expect(metricQueries.filter(({ metric }) => metric !== undefined).length).toBeLessThanOrEqual(
        10,
      );
    }
  });

  test("every metric is one that agents publish, with exactly these dimensions", () => {
    const recorded = published(all({}), 1);
    for (const { metricQueries, ...alarm } of made(basis)) {
      const { namespace = "", metricName = "", dimensions = {} } = alarm;
      const metrics = metricQueries?.flatMap(({ metric }) => metric ?? []) ?? [
        { namespace, metricName, dimensions, stat: "", period: 60 },
      ];
      for (const metric of metrics) {
        expect([metric.metricName, recorded.hasSeries(metric)]).toEqual([metric.metricName, true]);
      }
    }
  });

  test("texts and windows stay within CloudWatch's limits, for the longest name", () => {
    const long = { ...basisOf(7), clusterName: "a".repeat(24) };
    for (const alarm of made(long)) {
      expect(alarm.alarmDescription.length).toBeLessThanOrEqual(1024);
      expect(alarm.name.length).toBeLessThanOrEqual(255);
      const period = alarm.period ?? alarm.metricQueries?.[1]?.metric?.period ?? 0;
      expect(alarm.evaluationPeriods * period).toBeLessThanOrEqual(86_400);
    }
  });

  test("docs/operations.md is made from it", () => {
    const page = readFileSync(join(import.meta.dirname, "../../../docs/operations.md"), "utf8");
    const lines = (text: string) => text.split("\n").filter((line) => line !== "");
    // Blank lines are prettier's.
    expect(lines(withAlarmRunbooks(page))).toEqual(lines(page));
    for (const { key } of defineAlarms(basis)) {
      expect(page).toContain(`\n#### ${key}\n`);
    }
  });
});

describe("the dashboard", () => {
  const alarmArns = made(basis).map(
    ({ name }) => `arn:aws:cloudwatch:eu-central-1:123456789012:alarm:${name}`,
  );
  const board = buildDashboardBody({ ...basis, region: "eu-central-1", alarmArns });

  test("its body", () => {
    expectGolden(import.meta.dirname, "dashboard.json", `${JSON.stringify(board, null, 2)}\n`);
  });

  test("every metric on it is one that agents publish, with exactly these dimensions", () => {
    const recorded = published(all({}), 1);
    const rows = board.widgets.flatMap(
      ({ properties }) => (properties["metrics"] ?? []) as unknown[][],
    );
    const named = rows.filter((row) => typeof row[0] === "string");
    expect(named.length).toBeGreaterThan(30);
    for (const row of named) {
      const [, metricName = "", ...pairs] = row.filter((each) => typeof each === "string");
      const dimensions = Object.fromEntries(
        pairs.flatMap((name, at) => (at % 2 === 0 ? [[name, pairs[at + 1] ?? ""]] : [])),
      );
      const metric = { namespace: "", metricName, dimensions, stat: "", period: 60 };
      expect([metricName, dimensions, recorded.hasSeries(metric)]).toEqual([
        metricName,
        dimensions,
        true,
      ]);
    }
  });

  test("widgets do not overlap, and are on the grid", () => {
    const taken = new Set<string>();
    for (const { x, y, width, height } of board.widgets) {
      expect(x + width).toBeLessThanOrEqual(24);
      for (let column = x; column < x + width; column += 1) {
        for (let row = y; row < y + height; row += 1) {
          expect(taken.has(`${column},${row}`)).toBe(false);
          taken.add(`${column},${row}`);
        }
      }
    }
  });
});

describe("Prometheus's rules", () => {
  interface Rules {
    groups: {
      name: string;
      rules: {
        alert: string;
        expr: string;
        for: string;
        labels: Record<string, string>;
        annotations: Record<string, string>;
      }[];
    }[];
  }
  const text = formatPrometheusRules(basis);
  const rows = defineAlarms(basis).filter(({ key }) => key !== "bastion-down");

  /** What Prometheus's own grammar does not understand of an expression. */
  function wrongIn(expr: string): string[] {
    const wrong: string[] = [];
    parser.parse(expr).iterate({
      enter: ({ type, from, to }) => {
        if (type.isError) {
          wrong.push(`at ${from}: ${expr.slice(from, to)}`);
        }
      },
    });
    return wrong;
  }

  test("a mistake in an expression is found, even if the brackets match", () => {
    expect(wrongIn('max(up{job="etcd"}) < 1')).toEqual([]);
    for (const expr of [
      'max(up{job="etcd") < 1}',
      "max(up) <",
      "max(up) minus 1",
      "up[15 hours]",
    ]) {
      expect(wrongIn(expr)).not.toEqual([]);
    }
  });

  test("the page lists the alerts that need no exporter, and exports the others' metrics", () => {
    const page = readFileSync(join(import.meta.dirname, "../../../docs/clients.md"), "utf8");
    const rules = (parse(text) as Rules).groups[0]?.rules ?? [];
    const listed = /^These alerts work with .*?\./m.exec(page)?.[0].match(/Etcd\w+/g);
    expect(listed).toEqual(
      rules.filter(({ expr }) => expr.includes('job="etcd"')).map(({ alert }) => alert),
    );
    const exported = [...page.matchAll(/aws_metric_name: (\w+)/g)].map(([, name]) => name);
    const needed = rows.filter(({ prometheus }) => !prometheus?.includes('job="etcd"'));
    expect(exported.sort()).toEqual(needed.map(({ metric }) => metric).sort());
  });

  test("every selector names the cluster, or takes only targets that name none", () => {
    const rules = (parse(text) as Rules).groups[0]?.rules ?? [];
    const scopes = new Set<string | undefined>();
    for (const { expr } of rules) {
      parser.parse(expr).iterate({
        enter: ({ name, from, to }) => {
          if (name !== "VectorSelector") return;
          scopes.add(/(\w*cluster|load_balancer)=~?".*?"/.exec(expr.slice(from, to))?.[0]);
        },
      });
    }
    expect(scopes).toEqual(
      new Set([
        'cluster="etcd"',
        'etcd_cluster="etcd"',
        'etcd_cluster=""',
        'load_balancer=~"net/etcd/.+"',
      ]),
    );
  });

  test("no alert about the data, a disk or an attacker fires for a missing metric", () => {
    const rules = (parse(text) as Rules).groups[0]?.rules ?? [];
    expect(rules.filter(({ expr }) => expr.includes("absent(")).map(({ alert }) => alert)).toEqual([
      "EtcdNoLeader",
      "EtcdQuorumAtRisk",
      "EtcdAgentsSilent",
    ]);
  });

  test("as YAML, one for every row but the bastion's, and one for silent agents", () => {
    expect(
      readFileSync(join(import.meta.dirname, "../../../docs/prometheus-rules.yml"), "utf8"),
    ).toBe(text);
    const { groups } = parse(text) as Rules;
    expect(groups).toHaveLength(1);
    expect(groups[0]?.rules.map(({ annotations }) => annotations["runbook"])).toEqual(
      [...rows, { key: "member-down" }].map(({ key }) => `docs/operations.md#${key}`),
    );
    for (const rule of groups[0]?.rules ?? []) {
      expect(rule.alert).toMatch(/^Etcd([A-Z][a-z]+)+$/);
      expect(rule.for).toMatch(/^\d+m$/);
      expect(rule.labels["cluster"]).toBe("etcd");
      expect([rule.expr, wrongIn(rule.expr)]).toEqual([rule.expr, []]);
    }
  });
});

test.each([0, 20, 50])(
  "a loss raises its alarm, which clears within five minutes, if data are %i s late",
  (delaySeconds) => {
    for (let lostAt = 0; lostAt < 60; lostAt += 7) {
      const recorded = published(() => ({}), 10, 3, -before, delaySeconds);
      for (let at = lostAt; at < lostAt + lossAlarmMs / 1000; at += 5) {
        const datum = { ...buildLossDatum("etcd", 1), Timestamp: new Date(1000 * at) };
        recorded.add([datum], delaySeconds);
      }
      const { first, last } = raised(recorded, 5);
      expect([Object.keys(first), last]).toEqual([["etcd-machine-or-volume-lost"], []]);
      expect(first["etcd-machine-or-volume-lost"]).toBeLessThanOrEqual(2);
    }
  },
);
