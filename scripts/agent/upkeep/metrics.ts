/**
 * The metrics that a member sends to CloudWatch every minute, with the dimensions Cluster and
 * Member. Metrics about the whole cluster are also sent without Member, so that alarms on them work
 * as long as one member sends.
 */

import type { MetricDatum } from "@aws-sdk/client-cloudwatch";

import { metricNamespace } from "../../../components/contract/names/tags.ts";
import type { AwsClients } from "../adapters/aws/clients.ts";
import { computeEtcdRates, type EtcdCounters } from "../adapters/etcd/metrics.ts";
import type { AgentState } from "../adapters/machine/agentState.ts";
import { getQuotaBytes } from "../adapters/machine/etcdEnvironment.ts";
import { maxClockSkewMs } from "../decisions/backup/backupSchedule.ts";
import { findArchivedTime } from "../decisions/upkeep/upkeepPlan.ts";
import { hasDrillPassed, type DrillResult } from "../decisions/backup/drill.ts";
import type { BackupCopyState } from "./backupCopy.ts";
import { hasRecentDataLoss, type DataLossState } from "./dataLoss.ts";
import type { UpkeepObservation } from "./observe.ts";

/** The values to send to CloudWatch. Unknown values are omitted, and counted in `unknown`. */
export interface MemberMetricValues {
  readonly cluster: string;
  readonly member: string;
  /** The member answers a linearizable read, and accepts new connections. */
  readonly healthy: boolean;
  /** The number of connections; present only while the member serves, but accepts no new one. */
  readonly connectionsAtLimit?: number;
  readonly hasLeader: boolean;
  readonly isLeader: boolean;
  readonly dbBytes: number | undefined;
  readonly inUseBytes: number | undefined;
  readonly quotaBytes: number;
  readonly noSpace: boolean | undefined;
  readonly corrupt: boolean | undefined;
  /**
   * Age of the newest backup of all members; before the first one, the time since this machine
   * began to look for it. The leader reports the age of its own newest backup if that is older,
   * because another member's may not be what its name says.
   */
  readonly backupAgeSeconds: number | undefined;
  /**
   * On the leader, how far the log archive lags behind the writes; 0 on followers. Absent if the
   * log archive is off.
   */
  readonly journalAgeSeconds: number | undefined;
  /** How long a backup has waited to reach the second region. Absent if there is none. */
  readonly copyLagSeconds?: number | undefined;
  /**
   * Time since a backup last passed a drill on this member; before the first drill, since the
   * member was first due to run one. Absent where none is due.
   */
  readonly drillAgeSeconds: number | undefined;
  /** Whether the newest backup passed its last drill; true before the first one. */
  readonly drillOk: boolean | undefined;
  /** Days until the first of this machine's certificates expires. */
  readonly certificateDaysLeft: number | undefined;
  /** How many roster members answer, and how many the roster has. */
  readonly rosterSeen: number;
  readonly rosterExpected: number;
  /** Members in etcd's own list, learners included. */
  readonly memberCount: number | undefined;
  /** Members of the roster that report another cluster id. */
  readonly clusterIdMismatch: number | undefined;
  /** 99th percentiles of WAL fsync and backend commit time since the last reading, in ms. */
  readonly fsyncP99: number | undefined;
  readonly commitP99: number | undefined;
  /** Leader changes since the last reading. */
  readonly leaderChanges: number | undefined;
  readonly generation: number | undefined;
  readonly phase: "open" | "rollCall" | undefined;
  /**
   * For each other member, whether its prefix has objects that no agent would write. A member does
   * not judge itself.
   */
  readonly distrusted: Readonly<Record<string, boolean>>;
  /** Whether an automatic step of the last hour may have lost writes. */
  readonly possibleDataLoss?: boolean | undefined;
  /** Whether this member has found damaged values in the last hour. */
  readonly valuesDamaged?: boolean;
  /** The recent peak; absent before the first sample. */
  readonly memoryUsedPercent?: number;
  /** The names of the agent's current wait, and of the repairs that the machine is waiting for. */
  readonly waits: readonly string[];
}

const phaseMetricValues = { open: 0, rollCall: 1 } as const;

/** Metrics that are also sent for the cluster as a whole. */
const clusterWideMetricNames = [
  "hasLeader",
  "rosterSeen",
  "memberCount",
  "clusterIdMismatch",
  "dbSize",
  "noSpace",
  "corrupt",
  "fsyncP99",
  "commitP99",
  "backupAge",
  "journalAge",
  "copyLag",
  "drillAge",
  "drillOk",
  "certificateDaysLeft",
  "unknown",
  "waiting",
] as const;

/**
 * Counts the values that a healthy member could not read. An unhealthy member reports 0, because
 * its `healthy` metric already shows the problem.
 */
function countUnknownMetrics(facts: MemberMetricValues): number {
  // Skip the values that are rightly absent without a drill or a log archive.
  const known = Object.entries(facts).filter(([name]) => !/^(drill.*|journal.*)$/.test(name));
  return facts.healthy ? known.filter(([, fact]) => fact === undefined).length : 0;
}

/**
 * Builds the data for one PutMetricData call. `waiting` is repeated with the dimension Wait, and
 * the cluster-wide metrics without the dimension Member.
 */
export function buildMetricData(facts: MemberMetricValues): MetricDatum[] {
  const dimensions = [
    { Name: "Cluster", Value: facts.cluster },
    { Name: "Member", Value: facts.member },
  ];
  const datum = (
    name: string,
    unit: MetricDatum["Unit"],
    value: number | boolean | undefined,
  ): MetricDatum[] =>
    value === undefined || !Number.isFinite(Number(value))
      ? []
      : [
          {
            MetricName: name,
            Dimensions: dimensions,
            Unit: unit,
            Value: Number(value),
          },
        ];
  const withoutMember = (each: MetricDatum): MetricDatum => ({
    ...each,
    Dimensions: [{ Name: "Cluster", Value: facts.cluster }],
  });
  const names: readonly string[] = clusterWideMetricNames;
  const waiting = datum("waiting", "None", facts.waits.length > 0);
  const own = [
    ...datum("healthy", "None", facts.healthy),
    ...datum("connectionsAtLimit", "Count", facts.connectionsAtLimit),
    ...datum("hasLeader", "None", facts.hasLeader),
    ...datum("isLeader", "None", facts.isLeader),
    ...datum("dbSize", "Bytes", facts.dbBytes),
    ...datum("dbInUse", "Bytes", facts.inUseBytes),
    ...datum("quota", "Bytes", facts.quotaBytes),
    ...datum("noSpace", "None", facts.noSpace),
    ...datum("corrupt", "None", facts.corrupt),
    ...datum("backupAge", "Seconds", facts.backupAgeSeconds),
    ...datum("journalAge", "Seconds", facts.journalAgeSeconds),
    ...datum("copyLag", "Seconds", facts.copyLagSeconds),
    ...datum("drillAge", "Seconds", facts.drillAgeSeconds),
    ...datum("drillOk", "None", facts.drillOk),
    ...datum("certificateDaysLeft", "Count", facts.certificateDaysLeft),
    ...datum("rosterSeen", "Count", facts.rosterSeen),
    ...datum("rosterExpected", "Count", facts.rosterExpected),
    ...datum("memberCount", "Count", facts.memberCount),
    ...datum("clusterIdMismatch", "Count", facts.clusterIdMismatch),
    ...datum("fsyncP99", "Milliseconds", facts.fsyncP99),
    ...datum("commitP99", "Milliseconds", facts.commitP99),
    ...datum("leaderChanges", "Count", facts.leaderChanges),
    ...datum("unknown", "Count", countUnknownMetrics(facts)),
    ...datum("generation", "Count", facts.generation),
    ...datum(
      "phase",
      "None",
      facts.phase === undefined ? undefined : phaseMetricValues[facts.phase],
    ),
    ...waiting,
  ];
  const others = Object.entries(facts.distrusted).flatMap(([member, is]) =>
    datum("distrusted", "None", is).map((each) => ({
      ...each,
      Dimensions: [
        { Name: "Cluster", Value: facts.cluster },
        { Name: "Member", Value: member },
      ],
    })),
  );
  return [
    ...own,
    ...others,
    buildVolumeHangDatum(facts.cluster, 0),
    buildLossDatum(facts.cluster, 0),
    ...datum("possibleDataLoss", "None", facts.possibleDataLoss).map(withoutMember),
    ...datum("valuesDamaged", "None", facts.valuesDamaged ?? false).map(withoutMember),
    ...datum("memoryUsed", "Percent", facts.memoryUsedPercent).map(withoutMember),
    ...own.filter(({ MetricName }) => names.includes(MetricName ?? "")).map(withoutMember),
    ...facts.waits.flatMap((wait) =>
      waiting.map((each) => ({
        ...each,
        Dimensions: [...dimensions, { Name: "Wait", Value: wait }],
      })),
    ),
  ];
}

export async function publishMetrics(
  clients: AwsClients,
  facts: MemberMetricValues,
): Promise<void> {
  await putMetricData(clients, buildMetricData(facts));
}

/**
 * The `volumeHangs` datum. Every member sends 0 with its other metrics; 1 is sent separately,
 * because gathering the other metrics may hang too.
 */
export function buildVolumeHangDatum(cluster: string, value: 0 | 1): MetricDatum {
  return buildClusterFlagDatum("volumeHangs", cluster, value);
}

/** Likewise for `machineOrVolumeLost`, because a new machine sends no other metric until etcd runs. */
export function buildLossDatum(cluster: string, value: 0 | 1): MetricDatum {
  return buildClusterFlagDatum("machineOrVolumeLost", cluster, value);
}

function buildClusterFlagDatum(MetricName: string, cluster: string, Value: 0 | 1): MetricDatum {
  return { MetricName, Dimensions: [{ Name: "Cluster", Value: cluster }], Unit: "None", Value };
}

/** Raises the alarm about a lost machine or volume. */
export async function publishLossMetric(clients: AwsClients, cluster: string): Promise<void> {
  await putMetricData(clients, [buildLossDatum(cluster, 1)]);
}

/** Raises the alarm about a volume that hangs. */
export async function publishHangMetric(clients: AwsClients, cluster: string): Promise<void> {
  await putMetricData(clients, [buildVolumeHangDatum(cluster, 1)]);
}

/**
 * Sends data without timestamps, so that CloudWatch uses its own clock: it rejects all data from a
 * clock that is two hours ahead.
 */
async function putMetricData(clients: AwsClients, MetricData: MetricDatum[]): Promise<void> {
  const { PutMetricDataCommand } = await import("../adapters/aws/sdk/cloudWatch.ts");
  const cloudWatch = await clients.cloudWatch();
  await cloudWatch.send(new PutMetricDataCommand({ Namespace: metricNamespace, MetricData }));
}

/** The agent's wait as a metric dimension; `refused` and `failing` count as waits too. */
function getAgentWaitName(agent: AgentState | undefined): string | undefined {
  switch (agent?.state) {
    case "waiting":
      return agent.wait ?? "unnamed";
    case "refused":
    case "failing":
      return agent.state;
    case "starting":
    case "running":
    case undefined:
      return undefined;
  }
}

/** Computes the values for CloudWatch from the current observation and the previous reading. */
export function computeMetricValues(
  view: UpkeepObservation,
  earlier: {
    readonly since: number;
    readonly counters: EtcdCounters | undefined;
    readonly newestAt: number | undefined;
    readonly ownAt: number | undefined;
    readonly copy?: BackupCopyState | undefined;
    readonly dataLoss?: DataLossState | undefined;
    /** Why the newest backup is unproven, if it is. */
    readonly unproven?: string | undefined;
  },
  drills: { readonly drilled: DrillResult | undefined } | undefined,
): MemberMetricValues {
  const { machine, config, record, own, alarms, newest, members, now, connectionsAtLimit } = view;
  const { status } = own;
  // At its connection limit, a member answers only its own agent, which dials loopback.
  const isAtLimit = connectionsAtLimit !== undefined;
  // Listing the alarms needs a quorum. Without one, the status names those that this member knows
  // of.
  const raised = (kind: string): boolean | undefined =>
    alarms?.some((each) => each.kind === kind) ??
    status?.errors.some((error) => error.includes(kind.toUpperCase()));
  const since = (time: number | undefined): number | undefined =>
    time === undefined ? undefined : Math.max(0, Math.round((now - time) / 1000));
  // A time in the future is from a clock that has been set back since. It must not keep an alarm
  // quiet until then.
  const lastDone = (at = 0): number =>
    at > now + maxClockSkewMs ? earlier.since : Math.max(at, earlier.since);
  const rates = view.counters && computeEtcdRates(earlier.counters, view.counters);
  const isLeader = status !== undefined && status.leader === status.id;
  // While the bucket cannot be reached, the last known backup keeps ageing. A follower that has
  // never reached it reports no age, because the leader's backups may be current.
  const newestAt =
    newest?.takenAt ??
    (view.bucketProblem === undefined
      ? earlier.since
      : (earlier.newestAt ?? (isLeader ? earlier.since : undefined)));
  const ownAt = lastDone(earlier.ownAt);
  const { drilled } = drills ?? {};
  return {
    cluster: machine.cluster,
    member: machine.member,
    healthy: own.healthy && !isAtLimit && view.areClientsBlocked !== true,
    ...(isAtLimit && { connectionsAtLimit }),
    hasLeader: status?.leader !== undefined,
    isLeader,
    dbBytes: status?.dbSizeBytes,
    inUseBytes: status?.dbInUseBytes,
    quotaBytes: getQuotaBytes(config),
    noSpace: raised("Nospace"),
    corrupt: raised("Corrupt"),
    backupAgeSeconds: since(isLeader ? Math.min(newestAt ?? ownAt, ownAt) : newestAt),
    journalAgeSeconds:
      config.backup.journalSeconds === undefined
        ? undefined
        : isLeader
          ? since(findArchivedTime(view, earlier.since))
          : 0,
    ...(earlier.copy && { copyLagSeconds: since(earlier.copy.pending?.since ?? now) }),
    drillAgeSeconds: drills && since(lastDone(drilled?.provenAt)),
    drillOk:
      earlier.unproven === undefined &&
      drills &&
      (drilled === undefined || hasDrillPassed(drilled)),
    certificateDaysLeft: view.certificateDaysLeft,
    rosterSeen: members.filter((each) => each.status !== undefined).length - Number(isAtLimit),
    rosterExpected: members.length,
    memberCount: view.memberCount,
    clusterIdMismatch:
      status === undefined
        ? undefined
        : members.filter(
            (each) => (each.status?.clusterId ?? status.clusterId) !== status.clusterId,
          ).length,
    fsyncP99: rates?.fsyncP99,
    commitP99: rates?.commitP99,
    leaderChanges: rates?.leaderChanges,
    generation: record?.generation ?? view.marker?.generation,
    phase: record?.phase,
    distrusted: Object.fromEntries(
      members
        .filter(({ name }) => name !== machine.member)
        .map(({ name }) => [name, view.distrusted.has(name)]),
    ),
    ...(earlier.dataLoss && { possibleDataLoss: hasRecentDataLoss(earlier.dataLoss, now) }),
    ...(view.memoryUsedPercent !== undefined && { memoryUsedPercent: view.memoryUsedPercent }),
    waits: [
      getAgentWaitName(view.agent) ?? [],
      view.isRootDiskFull === true ? "rootDisk" : [],
      view.hasNoSuccessor === true ? "successor" : [],
    ].flat(),
  };
}
