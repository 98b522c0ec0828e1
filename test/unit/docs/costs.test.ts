/** Tests the cost calculation, and that docs/costs.md is up to date. */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";

import type { EtcdClusterArgs } from "../../../components/index.ts";
import { Egress } from "../../../components/plan/settings/choices.ts";
import { resolveOptions } from "../../../components/plan/settings/options.ts";
import { describeProblems } from "../../../components/contract/problems.ts";
import { readConfig } from "../../../config.ts";
import { leaderDrillHours } from "../../../scripts/agent/decisions/drill.ts";
import { metricData } from "../../../scripts/agent/upkeep/metrics.ts";
import { bill, type AgentWork, type Usage } from "../../../scripts/build/costs/bill.ts";
import { count, type Counted } from "../../../scripts/build/costs/count.ts";
import { withCosts, type Preset, type Variant } from "../../../scripts/build/costs/page.ts";
import { recordCluster } from "../../support/cluster.ts";
import { knownFacts } from "../agent/metricFacts.ts";
import { copiesOf } from "./backupCopies.ts";

jest.mock("../../../components/artifacts/machineFiles.ts", () => ({
  ...jest.requireActual<object>("../../../components/artifacts/machineFiles.ts"),
  agentArtifact: () => ({ path: "/agent.tar.gz", sha256: "a".repeat(64) }),
}));

const root = join(import.meta.dirname, "../../..");
const page = join(root, "docs/costs.md");

/** A stack's arguments, by the program's own reading of its file. */
function stack(name: string): EtcdClusterArgs {
  const { config } = parse(readFileSync(join(root, `Pulumi.${name}.yaml`), "utf8")) as {
    config: Record<string, unknown>;
  };
  const raw = Object.fromEntries(
    Object.entries(config).map(([key, value]) => [
      key,
      typeof value === "string" ? value : JSON.stringify(value),
    ]),
  );
  const read = readConfig(raw, () => "");
  if (read.problems.length > 0) throw new Error(describeProblems(read.problems));
  return read.config.args;
}

const small: Usage = { databaseGiB: 0.01, writtenGB: 1, balancedGB: 1, secondsWritten: 5 };
const busy: Usage = { databaseGiB: 1, writtenGB: 100, balancedGB: 100, secondsWritten: 100 };

/** What examples/single-node asks for. */
const single: EtcdClusterArgs = {
  ...stack("dev"),
  clusterName: "single",
  size: 1,
  zones: ["eu-central-1a"],
  egress: Egress.vpcEndpoints,
  instanceType: "t3.micro",
  bastionInstanceType: "t3.nano",
  backendQuotaGiB: 0.5,
  volumeSizeGiB: 8,
  monitoring: { enabled: false },
};

const counts = new Map<string, Promise<Counted>>();

/** What is billed of a program; recorded once, because that takes a second of a processor. */
function counted(args: EtcdClusterArgs): Promise<Counted> {
  const key = JSON.stringify(args);
  const made =
    counts.get(key) ??
    recordCluster(args).then(({ resources }) => {
      const made = count(resources);
      expect(made.members).toHaveLength(args.size ?? 3);
      return made;
    });
  counts.set(key, made);
  return made;
}

/** What agents do with these arguments, by their own code. */
function agentsOf(args: EtcdClusterArgs, rules: Counted): AgentWork {
  const { backup } = resolveOptions("etcd", args);
  const { keepLast, drillEveryHours } = backup;
  const followers = rules.members.length - 1;
  const follower = { keepLast, backupsPerDay: 1, drillEveryHours };
  const leader = {
    keepLast,
    backupsPerDay: (24 * 60) / backup.everyMinutes,
    drillEveryHours: followers === 0 ? drillEveryHours : leaderDrillHours,
  };
  // Every member is named by the others, under one metric.
  const distrusted = followers === 0 ? {} : { m2: false };
  const told = metricData({ ...knownFacts, distrusted });
  const ofMembers = told.filter(({ Dimensions }) =>
    Dimensions?.some(({ Name }) => Name === "Member"),
  );
  return {
    metricsPerMember: ofMembers.length,
    metricsPerCluster: told.length - ofMembers.length,
    backupsPerDay: leader.backupsPerDay + followers,
    backupsStored: copiesOf(leader, rules) + followers * copiesOf(follower, rules),
    // Until the midnight after; the lasting copy until the leader has proven a later backup.
    logDays: rules.keepDays + leader.drillEveryHours / 24 + 2 * (1 + rules.thinnedDays),
  };
}

interface Case extends Preset {
  readonly args: EtcdClusterArgs;
  readonly usage: Usage;
}

async function preset(
  title: string,
  about: string,
  args: EtcdClusterArgs,
  usage: Usage,
): Promise<Case> {
  const { databaseGiB, writtenGB, balancedGB, secondsWritten } = usage;
  const assumed = `Assumed: a database of ${databaseGiB} GiB, ${writtenGB} GB written and ${balancedGB} GB through the balancer a month, with writes in ${secondsWritten} of 100 seconds.`;
  const recorded = await counted(args);
  const lines = bill(recorded, usage, agentsOf(args, recorded));
  return { title, about: `${about} ${assumed}`, lines, args, usage };
}

/** What is different in a variant: its arguments, and with them the resources; or only what was counted, or what is assumed. */
interface Change {
  readonly args?: Partial<EtcdClusterArgs>;
  readonly counted?: Partial<Counted>;
  readonly usage?: Partial<Usage>;
}

async function variant(of: Case, change: string, different: Change): Promise<Variant> {
  const args = { ...of.args, ...different.args };
  // Backups change no resource but the bucket's rule, and machines none.
  const recorded = await counted(different.counted === undefined ? args : of.args);
  const all = { ...recorded, ...different.counted };
  const usage = { ...of.usage, ...different.usage };
  return { of, change, lines: bill(all, usage, agentsOf(args, all)) };
}

/** What the page compares. One after the other: Pulumi's mocks are one per process. */
async function computed(): Promise<[Preset[], Variant[]]> {
  const dev = await preset("dev", "`Pulumi.dev.yaml` as it is.", stack("dev"), small);
  const prod = await preset("prod", "`Pulumi.prod.yaml` as it is.", stack("prod"), busy);
  const one = await preset(
    "a single node",
    "One member in one zone, without monitoring: what `examples/single-node` asks for. For learning; it survives the loss of its machine, not of its zone.",
    single,
    small,
  );
  const members = (type: string): Change => ({
    args: { instanceType: type },
    counted: { members: [type, type, type] },
  });
  const fast = { iops: 6000, throughput: 250, size: 40, type: "gp3" } as const;
  const slow = { ...fast, iops: 3000, throughput: 125 };
  const three: Partial<Counted> = {
    ...members("m7i.large").counted,
    rootDisksGiB: [8, 8, 8, 8],
    volumes: [slow, slow, slow],
    alarmMetrics: (await counted(dev.args)).alarmMetrics,
  };
  const endpoints = { natGateways: 0, publicAddresses: 1, endpointZones: 9 };
  const changes: [Case, string, Change][] = [
    [dev, "`egress: vpcEndpoints`", { counted: endpoints }],
    [dev, "`instanceType: m7i.large`", members("m7i.large")],
    [one, "`egress: nat`", { args: { egress: Egress.nat } }],
    [prod, "`size: 3`", { counted: three }],
    [
      prod,
      "`instanceType: m7g.large`",
      { counted: { members: Array.from({ length: 5 }, () => "m7g.large") } },
    ],
    [
      prod,
      "`backup: { everyMinutes: 15 }`",
      { args: { backup: { everyMinutes: 15 } }, counted: {} },
    ],
    [
      prod,
      "`backup: { secondRegion: eu-west-1 }`",
      { args: { backup: { secondRegion: "eu-west-1" } } },
    ],
    [prod, "a database of 4 GiB", { usage: { databaseGiB: 4 } }],
    [prod, "a database of 0.1 GiB", { usage: { databaseGiB: 0.1 } }],
    [
      prod,
      "`volumeIops: 6000`, `volumeThroughputMiBps: 250`",
      { counted: { volumes: [fast, fast, fast, fast, fast] } },
    ],
  ];
  const variants: Variant[] = [];
  for (const change of changes) variants.push(await variant(...change));
  return [[dev, prod, one], variants];
}

/** Without what prettier does to tables. */
const plain = (text: string): string => text.replace(/ {2,}/g, " ").replace(/-{2,}/g, "--");

describe("docs/costs.md", () => {
  test("says what the component's resources cost (UPDATE_GOLDEN=1 rewrites it; then prettier)", async () => {
    const text = readFileSync(page, "utf8");
    const wanted = withCosts(text, ...(await computed()));
    if (process.env["UPDATE_GOLDEN"] === "1") writeFileSync(page, wanted);
    else expect(plain(text)).toBe(plain(wanted));
  }, 240_000);
});

describe("the count", () => {
  test("refuses a resource without a price", () => {
    expect(() => count([{ type: "aws:rds/instance:Instance", inputs: {} }])).toThrow(
      "no price is known for: aws:rds/instance:Instance; add them to scripts/build/costs/count.ts, or to its list of free ones",
    );
  });

  test("refuses parameters that are not free, and other types of volumes", () => {
    const parameter = { type: "aws:ssm/parameter:Parameter", inputs: { tier: "Advanced" } };
    expect(() => count([parameter])).toThrow();
    const inputs = { type: "io2", size: 10, iops: 3000, throughput: 125 };
    expect(() => count([{ type: "aws:ebs/volume:Volume", inputs }])).toThrow();
  });

  test("by hand: the single node", async () => {
    expect(await counted(single)).toEqual({
      members: ["t3.micro"],
      bastions: ["t3.nano"],
      rootDisksGiB: [8, 8],
      volumes: [{ type: "gp3", size: 8, iops: 3000, throughput: 125 }],
      natGateways: 0,
      publicAddresses: 1,
      endpointZones: 3,
      balancers: 1,
      keys: 1,
      // Server, peer and agent key, and the SSH host keys of the member and the bastion.
      parameters: 5,
      zones: 1,
      alarms: 0,
      alarmMetrics: 0,
      dashboards: 0,
      copies: 0,
      keepDays: 30,
      markedDays: 7,
      thinnedDays: 3,
    });
  });
});

describe("the bill", () => {
  test("by hand: backups that are thinned out, and wait as versions", () => {
    const rules = { keepDays: 30, markedDays: 7, thinnedDays: 3 };
    const daily = { backupsPerDay: 1, drillEveryHours: 24, keepLast: 7 };
    // 31 until they expire at a midnight, 7 versions, and half of the next one; fewer expire when more have to stay.
    expect(copiesOf(daily, rules)).toBe(39);
    expect(copiesOf({ ...daily, keepLast: 96 }, rules)).toBe(96 + 8 + 1);
    // The last day's 96 and one, 30 daily ones; versions: 95 a day for 4 days, 7 daily ones; and half of the next day's.
    const often = { ...daily, backupsPerDay: 96 };
    expect(copiesOf(often, rules)).toBe(97 + 30 + 4 * 95 + 7 + 48);
  });

  test("by hand: a machine, endpoints, faster volumes", async () => {
    const volumes = [{ type: "gp3", size: 10, iops: 4000, throughput: 125 } as const];
    const recorded = await counted(single);
    const lines = new Map(
      bill({ ...recorded, volumes }, small, agentsOf(single, recorded)).map(({ what, usd }) => [
        what,
        usd.toFixed(2),
      ]),
    );
    expect(lines.get("members, t3.micro")).toBe("8.76");
    expect(lines.get("interface endpoints, by zone")).toBe("26.28");
    expect(lines.get("NAT gateways")).toBeUndefined();
    expect(lines.get("their IOPS above 3000")).toBe("6.00");
    expect(lines.get("replication between zones")).toBeUndefined();
  });

  test("a type without a price is refused", async () => {
    const other = { ...(await counted(single)), members: ["m7i.2xlarge"] };
    expect(() => bill(other, small, agentsOf(single, other))).toThrow("no price of m7i.2xlarge");
  });
});
