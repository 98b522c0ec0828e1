/** Gathers the facts about members without SSH, from the metrics that they send every minute. */

import { CloudWatch, type Datapoint } from "@aws-sdk/client-cloudwatch";
import { metricNamespace } from "../../../components/contract/tags.ts";
import { getAwsClientConfig } from "../aws/credentials.ts";
import type { StackMember } from "../stack/outputs.ts";
import type { MemberStatusWithInstance } from "./diagnosis.ts";
import { buildMemberStatusRow, queryGroupInstance } from "./members.ts";

/** A member that has sent nothing for this long is silent: one report may be late or lost. */
const maxMetricAgeMs = 180_000;

/** The metrics to read, each with the statistic that takes the worse of a minute's values. */
const statisticsByMetric = {
  healthy: "Minimum",
  isLeader: "Minimum",
  noSpace: "Maximum",
  corrupt: "Maximum",
  dbSize: "Maximum",
  quota: "Minimum",
} as const;

type MetricName = keyof typeof statisticsByMetric;

/** One member's recent data points, by metric. */
type MemberMetrics = ReadonlyMap<string, readonly Datapoint[]>;

/** Builds a member's status from the last minute in which it reported its health. */
function buildRowFromMetrics(member: StackMember, all: MemberMetrics): MemberStatusWithInstance {
  const blank = buildMemberStatusRow(member, {
    code: 0,
    stdout: "{}",
    stderr: "",
    timedOut: false,
  });
  const times = (all.get("healthy") ?? []).flatMap(({ Timestamp }) => Timestamp?.getTime() ?? []);
  if (times.length === 0) return { ...blank, contact: "noMetrics", health: "sends no metrics" };
  const reportedAt = Math.max(...times);
  const read = (name: MetricName): number | null =>
    all.get(name)?.find(({ Timestamp }) => Timestamp?.getTime() === reportedAt)?.[
      statisticsByMetric[name]
    ] ?? null;
  const isHealthy = read("healthy") === 1;
  // The alarms are written as etcd reports them, which is what the diagnosis knows.
  const problems = [
    ...(read("corrupt") === 1 ? ["alarm:CORRUPT"] : []),
    ...(read("noSpace") === 1 ? ["alarm:NOSPACE"] : []),
    ...(isHealthy ? [] : ["it answers no linearizable read"]),
  ];
  const role = read("isLeader") === 1 ? "leader" : "follower";
  return {
    ...blank,
    contact: "metrics",
    reportedAt,
    health: problems.join("; ") || "healthy",
    role: isHealthy ? role : null,
    dbSizeBytes: read("dbSize"),
    quotaBytes: read("quota"),
  };
}

async function readMemberMetrics(cluster: string, member: string): Promise<MemberMetrics> {
  const [client, now] = [new CloudWatch(getAwsClientConfig()), Date.now()];
  const series = Object.entries(statisticsByMetric).map(async ([MetricName, statistic]) => {
    const { Datapoints = [] } = await client.getMetricStatistics({
      Namespace: metricNamespace,
      MetricName,
      Dimensions: [
        { Name: "Cluster", Value: cluster },
        { Name: "Member", Value: member },
      ],
      StartTime: new Date(now - maxMetricAgeMs),
      EndTime: new Date(now + 60_000),
      Period: 60,
      Statistics: [statistic],
    });
    return [MetricName, Datapoints] as const;
  });
  return new Map(await Promise.all(series));
}

/** What Auto Scaling knows now overrides a member's last report. */
export async function gatherStatusesFromMetrics(
  cluster: string,
  members: readonly StackMember[],
): Promise<MemberStatusWithInstance[]> {
  return Promise.all(
    members.map(async (member) => {
      const [metrics, machine] = await Promise.all([
        readMemberMetrics(cluster, member.name),
        queryGroupInstance(member.groupName),
      ]);
      const isGone = machine.isFenced === true || machine.hasNoMachine === true;
      return { ...buildRowFromMetrics(member, isGone ? new Map() : metrics), ...machine };
    }),
  );
}
