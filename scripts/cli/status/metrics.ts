/** Gathers the facts about members without SSH, from the metrics that they send every minute. */

import { CloudWatch, type Datapoint } from "@aws-sdk/client-cloudwatch";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { metricNamespace } from "../../../components/contract/names/tags.ts";
import { getAwsClientConfig } from "../aws/credentials.ts";
import type { StackMember } from "../stack/outputs.ts";
import type { MemberStatusWithInstance } from "./diagnosis.ts";
import {
  buildMemberStatusRow,
  flagConnectionLimit,
  pickNewest,
  queryGroupInstance,
} from "./members.ts";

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
  memberCount: "Maximum",
  connectionsAtLimit: "Maximum",
  waiting: "Maximum",
} as const;

type MetricName = keyof typeof statisticsByMetric;

/** One member's newest data point of each metric, or why the metric cannot be read. */
type MemberMetrics = ReadonlyMap<string, Datapoint | string | undefined>;

/** The metrics without which a member is not known to be healthy. */
const healthMetrics = ["healthy", "noSpace", "corrupt"] as const;

/** CloudWatch shows the metrics of one report at different times, so their minutes may differ. */
function buildRowFromMetrics(member: StackMember, all: MemberMetrics): MemberStatusWithInstance {
  const blank = buildMemberStatusRow(member, {
    code: 0,
    stdout: "{}",
    stderr: "",
    timedOut: false,
  });
  if (all.get("healthy") === undefined)
    return { ...blank, contact: "noMetrics", health: "sends no metrics" };
  const getPoint = (name: MetricName): Datapoint => {
    const point = all.get(name);
    return typeof point === "object" ? point : {};
  };
  const read = (name: MetricName): number | null =>
    getPoint(name)[statisticsByMetric[name]] ?? null;
  const times = healthMetrics.flatMap((name) => getPoint(name).Timestamp?.getTime() ?? []);
  const [missing] = healthMetrics.flatMap((name) => {
    const point = all.get(name) ?? "it has no recent value";
    return typeof point === "string" ? `the metric ${name} is not known: ${point}` : [];
  });
  // A member sends some metrics only while they apply, so an old point is outdated.
  const getTime = (name: MetricName): number => Number(getPoint(name).Timestamp);
  const isCurrent = (name: MetricName): boolean => getTime(name) >= getTime("healthy") - 60_000;
  const isUnhealthy = read("healthy") === 0;
  const isAtLimit = isUnhealthy && isCurrent("connectionsAtLimit");
  const count = read("connectionsAtLimit") ?? 0;
  const limitProblem = all.get("connectionsAtLimit");
  const isWithoutQuorum = isUnhealthy && !isAtLimit;
  // The alarms are written as etcd reports them, which is what the diagnosis knows.
  const problems = [
    ...(read("corrupt") === 1 ? ["alarm:CORRUPT"] : []),
    ...(read("noSpace") === 1 ? ["alarm:NOSPACE"] : []),
    ...(isWithoutQuorum ? ["it answers no linearizable read"] : []),
  ];
  const role = read("isLeader") === 1 ? "leader" : "follower";
  return {
    ...blank,
    contact: "metrics",
    ...(times.length === 0 ? {} : { reportedAt: Math.min(...times) }),
    health: problems.join("; ") || (missing ?? "healthy"),
    isHealthUnknown: problems.length === 0 && missing !== undefined,
    isWithoutQuorum,
    ...(isCurrent("waiting") && {
      hasNoSuccessor: true,
      notice:
        "it could not be replaced: `etcd-cluster events` names what is missing, and the remedy",
    }),
    ...(isAtLimit && { notice: `etcd is at its connection limit, with ${count} connections` }),
    ...(isAtLimit && problems.length === 0 && flagConnectionLimit({ count, topAddresses: [] })),
    ...(isUnhealthy &&
      typeof limitProblem === "string" && { unknown: { connectionLimit: limitProblem } }),
    role: (read("healthy") === 1 || isAtLimit) && read("isLeader") !== null ? role : null,
    memberCount: read("memberCount") ?? undefined,
    dbSizeBytes: read("dbSize"),
    quotaBytes: read("quota"),
  };
}

async function readMemberMetrics(cluster: string, member: string): Promise<MemberMetrics> {
  const [client, now] = [new CloudWatch(getAwsClientConfig()), Date.now()];
  const series = Object.entries(statisticsByMetric).map(async ([MetricName, statistic]) => {
    const answer = client.getMetricStatistics({
      Namespace: metricNamespace,
      MetricName,
      Dimensions: [
        { Name: "Cluster", Value: cluster },
        { Name: "Member", Value: member },
        // Only this wait leaves no other trace in a member's health.
        ...(MetricName === "waiting" ? [{ Name: "Wait", Value: "successor" }] : []),
      ],
      StartTime: new Date(now - maxMetricAgeMs),
      EndTime: new Date(now + 60_000),
      Period: 60,
      Statistics: [statistic],
    });
    const newest = await answer.then(
      ({ Datapoints = [] }) => pickNewest(Datapoints, ({ Timestamp }) => Number(Timestamp))[0],
      errorMessage,
    );
    return [MetricName, newest] as const;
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
