/** Computes the monthly AWS bill from counted resources, assumed usage and one price table. Pure. */

import type { Counted } from "./count.ts";
import { hoursPerMonth, instances, isEstimate, prices, type Price } from "./prices.ts";

/** Usage that the resources do not show. These are assumptions, and the page lists them. */
export interface Usage {
  /** Size of the database, and so of a backup. */
  readonly databaseGiB: number;
  /** What clients write in a month. */
  readonly writtenGB: number;
  /** What clients send and receive through the balancer in a month. */
  readonly balancedGB: number;
  /** Percentage of seconds in which clients write; each causes an upload of the log. */
  readonly secondsWritten: number;
}

/** The agents' usage, derived from their code and the cluster's options. */
export interface AgentWork {
  readonly metricsPerMember: number;
  readonly metricsPerCluster: number;
  /** Whole backups in the bucket at any time, with old versions of expired ones. */
  readonly backupsStored: number;
  /** Whole backups that go to the bucket in a day. */
  readonly backupsPerDay: number;
  /** Days for which the log stays in the bucket, summed over both copies. */
  readonly logDays: number;
}

/** One row of a bill. */
export interface Line {
  readonly what: string;
  readonly how: string;
  readonly usd: number;
  /** Whether its price has no source. */
  readonly isEstimate: boolean;
}

/** Calls per minute of a healthy member, counted in the lab's call log, except those to KMS, which AWS makes for S3. */
const callsPerMinute = { s3Writes: 4, s3Reads: 12, metrics: 1, kms: 1 } as const;

/** What a member sends and receives through NAT in a month, what the machines' files take in the bucket, and how many events a month has. Not measured. */
const assumed = { natGB: 1, artifactsGB: 0.1, dnsQueries: 1_000_000, events: 1000 } as const;

const minutesPerMonth = hoursPerMonth * 60;
/** Included in the price of gp3. */
const included = { iops: 3000, throughput: 125 };

const shown = (value: number): string => String(Number(value.toPrecision(6)));

/** A row that shows the factors it multiplies: `3 × 730 h × 0.024`. */
function line(
  what: string,
  price: Price,
  ...factors: readonly (readonly [number, string])[]
): Line {
  return {
    what,
    how: [
      ...factors.map(([value, unit]) => `${shown(value)} ${unit}`.trim()),
      price.usd < 0.001 ? `${shown(price.usd * 1000)} / 1000` : shown(price.usd),
    ].join(" × "),
    usd: factors.reduce((product, [value]) => product * value, price.usd),
    isEstimate: isEstimate(price),
  };
}

function instancePrice(type: string): Price {
  const price = instances[type];
  if (price === undefined) {
    throw new Error(`no price of ${type}; add it to scripts/build/costs/prices.ts`);
  }
  return price;
}

const hours = [hoursPerMonth, "h"] as const;
const minutes = [minutesPerMonth, "min"] as const;
const many = (count: number, what: string): readonly [number, string] => [
  count,
  count === 1 ? what : `${what}s`,
];
const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

/** All lines of a month's bill that are not zero. Free tiers are left out. */
export function bill(counted: Counted, usage: Usage, agents: AgentWork): Line[] {
  const lines = [
    ...machines(counted),
    ...disks(counted),
    ...network(counted, usage),
    ...storage(counted, usage, agents),
    ...secondRegion(counted, usage, agents),
    ...watching(counted, agents),
  ];
  return lines.filter(({ usd }) => usd > 0);
}

function machines({ members, bastions }: Counted): Line[] {
  const lines = (role: string, types: readonly string[]): Line[] =>
    [...Map.groupBy(types, (type) => type)].map(([type, all]) =>
      line(`${role}, ${type}`, instancePrice(type), [all.length, ""], hours),
    );
  return [...lines("members", members), ...lines("bastion", bastions)];
}

function disks({ rootDisksGiB, volumes }: Counted): Line[] {
  const above = (what: "iops" | "throughput"): number =>
    sum(volumes.map((volume) => Math.max(0, volume[what] - included[what])));
  return [
    line("root disks", prices.gp3Storage, [sum(rootDisksGiB), "GiB"]),
    line("data volumes", prices.gp3Storage, [sum(volumes.map(({ size }) => size)), "GiB"]),
    line("their IOPS above 3000", prices.gp3Iops, [above("iops"), ""]),
    line("their throughput above 125 MiB/s", prices.gp3Throughput, [above("throughput"), "MiB/s"]),
  ];
}

function network(counted: Counted, { writtenGB, balancedGB }: Usage): Line[] {
  const { members, natGateways, publicAddresses, endpointZones, balancers } = counted;
  const natGB = natGateways === 0 ? 0 : members.length * assumed.natGB;
  return [
    line("NAT gateways", prices.natHour, [natGateways, ""], hours),
    line("NAT data", prices.natData, [natGB, "GB"]),
    line("public addresses (NAT, bastion)", prices.publicIpv4, [publicAddresses, ""], hours),
    line("interface endpoints, by zone", prices.endpointHour, [endpointZones, ""], hours),
    line("load balancer", prices.balancerHour, [balancers, ""], hours),
    line("load balancer capacity units", prices.balancerUnit, [balancers * balancedGB, "GB"]),
    // To every other member, as if each were in another zone.
    line("replication between zones", prices.betweenZones, many(members.length - 1, "follower"), [
      writtenGB,
      "GB",
    ]),
    line("private zone", prices.hostedZone, [counted.zones, ""]),
    line("DNS queries", prices.dnsQuery, [assumed.dnsQueries, ""]),
  ];
}

function storage(counted: Counted, usage: Usage, agents: AgentWork): Line[] {
  const members = many(counted.members.length, "member");
  return [
    line(
      "backups in the bucket",
      prices.s3Storage,
      [agents.backupsStored, ""],
      [usage.databaseGiB, "GiB"],
    ),
    line("artifacts in the bucket", prices.s3Storage, [assumed.artifactsGB, "GB"]),
    line("S3 puts and lists", prices.s3Write, members, minutes, [callsPerMinute.s3Writes, ""]),
    line("lists of clients' certificates", prices.s3Write, members, minutes, [0.1, ""]),
    line("puts of events", prices.s3Write, [assumed.events, ""]),
    line(
      "log archive",
      prices.s3Storage,
      [usage.writtenGB, "GB a month"],
      [(agents.logDays * 12) / 365, "months"],
    ),
    // One for each second, and for each minute a lasting one that is later marked for expiry.
    line(
      "log archive puts and tags",
      prices.s3Write,
      [(60 * usage.secondsWritten) / 100 + 2, ""],
      minutes,
    ),
    line("S3 gets", prices.s3Read, members, minutes, [callsPerMinute.s3Reads, ""]),
    line("KMS key", prices.kmsKey, [counted.keys, ""]),
    line("KMS requests", prices.kmsRequest, members, minutes, [callsPerMinute.kms, ""]),
  ];
}

/** Replication of backups and log. Each object costs a put and a transfer; the log is copied twice. */
function secondRegion({ copies }: Counted, usage: Usage, agents: AgentWork): Line[] {
  const { databaseGiB, writtenGB, secondsWritten } = usage;
  const monthly = { backups: (agents.backupsPerDay * 365) / 12, log: (agents.logDays * 12) / 365 };
  return [
    line("backups and log in the second region", prices.s3Storage, [
      copies * (agents.backupsStored * databaseGiB + monthly.log * writtenGB),
      "GB",
    ]),
    line("transfer to the second region", prices.interRegion, [
      copies * (monthly.backups * databaseGiB + 2 * writtenGB),
      "GB",
    ]),
    line(
      "puts in the second region",
      prices.s3Write,
      [copies * ((60 * secondsWritten) / 100 + 2), ""],
      minutes,
    ),
  ];
}

function watching(counted: Counted, agents: AgentWork): Line[] {
  const { length } = counted.members;
  return [
    line("CloudWatch metrics", prices.metric, [
      length * agents.metricsPerMember + agents.metricsPerCluster,
      "",
    ]),
    line("metric uploads", prices.metricRequest, many(length, "member"), minutes, [
      callsPerMinute.metrics,
      "",
    ]),
    line("alarms, by their metrics", prices.alarm, [counted.alarmMetrics, ""]),
    line("dashboard", prices.dashboard, [counted.dashboards, ""]),
  ];
}
