/** Converts the table of alarms into the arguments of CloudWatch alarms. */

import { metricNamespace } from "../../contract/names/tags.ts";
import { listMemberNames } from "../network/layout.ts";
import { buildPhysicalNames } from "../../contract/names/names.ts";
import { alarmWarmUpMinutes, type AlarmDefinition, type AlarmSettings } from "./alarm.ts";

export interface CloudWatchAlarmMetric {
  readonly namespace: string;
  readonly metricName: string;
  readonly dimensions: Readonly<Record<string, string>>;
  readonly stat: string;
  readonly period: number;
}

/** One query of an alarm that uses CloudWatch metric math. */
export interface MetricMathQuery {
  readonly id: string;
  readonly expression?: string;
  readonly label?: string;
  readonly returnData: boolean;
  readonly metric?: CloudWatchAlarmMetric;
}

/** The arguments of `aws.cloudwatch.MetricAlarm`: with either one metric, or `metricQueries`. */
export interface CloudWatchAlarmArgs {
  readonly name: string;
  readonly alarmDescription: string;
  readonly comparisonOperator: string;
  readonly threshold: number;
  readonly evaluationPeriods: number;
  readonly datapointsToAlarm: number;
  readonly treatMissingData: "breaching" | "notBreaching" | "ignore";
  readonly warmUpConfiguration?: {
    readonly warmUpPeriodDurationInMinutes: number;
    readonly onlyStartEvaluatingAfterWarmUpPeriodEnds: boolean;
  };
  readonly namespace?: string;
  readonly metricName?: string;
  readonly dimensions?: Readonly<Record<string, string>>;
  readonly statistic?: string;
  readonly period?: number;
  readonly metricQueries?: readonly MetricMathQuery[];
}

const cloudWatchComparisonOperators = {
  "<": "LessThanThreshold",
  ">": "GreaterThanThreshold",
  ">=": "GreaterThanOrEqualToThreshold",
} as const;

/**
 * Builds the CloudWatch alarm for a row of the table, or one for each member. `suffix` ends the
 * alarm's Pulumi resource name.
 */
export function buildCloudWatchAlarms(
  alarm: AlarmDefinition,
  settings: AlarmSettings,
): { readonly suffix: string; readonly alarm: CloudWatchAlarmArgs }[] {
  const members = listMemberNames(settings.size);
  if (alarm.scope !== "eachMember") {
    return [{ suffix: alarm.key, alarm: buildCloudWatchAlarm(alarm, settings, undefined) }];
  }
  return members.map((member) => ({
    suffix: `${member}-${alarm.key}`,
    alarm: buildCloudWatchAlarm(alarm, settings, member),
  }));
}

function buildCloudWatchAlarm(
  alarm: AlarmDefinition,
  settings: AlarmSettings,
  member: string | undefined,
): CloudWatchAlarmArgs {
  const { clusterName } = settings;
  const suffix = member === undefined ? alarm.key : `${member}-${alarm.key}`;
  return {
    name: buildPhysicalNames(clusterName, "").alarm(suffix),
    alarmDescription: `${alarm.meaning} ${alarm.action} (docs/operations.md#${alarm.key})`,
    comparisonOperator: cloudWatchComparisonOperators[alarm.comparison],
    threshold: alarm.threshold,
    evaluationPeriods: alarm.periods,
    datapointsToAlarm: alarm.periods,
    treatMissingData: alarm.missingData ?? "ignore",
    ...(alarm.missingData === "breaching" && {
      warmUpConfiguration: {
        warmUpPeriodDurationInMinutes: alarmWarmUpMinutes,
        // The first samples may be from before the members had elected a leader.
        onlyStartEvaluatingAfterWarmUpPeriodEnds: true,
      },
    }),
    ...buildAlarmMetricArgs(alarm, settings, member),
  };
}

function buildAlarmMetricArgs(
  alarm: AlarmDefinition,
  { clusterName: cluster, size }: AlarmSettings,
  member: string | undefined,
): Partial<CloudWatchAlarmArgs> {
  if (alarm.scope === "balancer" || alarm.scope === "bastion") {
    // The caller adds the dimensions, which are known only once the resource exists.
    const { metric: metricName, statistic, periodSeconds: period } = alarm;
    const namespace = alarm.scope === "balancer" ? "AWS/NetworkELB" : "AWS/EC2";
    return { namespace, metricName, statistic, period };
  }
  const metric = (memberName: string | undefined): CloudWatchAlarmMetric => ({
    namespace: metricNamespace,
    metricName: alarm.metric,
    dimensions: { Cluster: cluster, ...(memberName === undefined ? {} : { Member: memberName }) },
    stat: alarm.statistic,
    period: alarm.periodSeconds,
  });
  const query = (id: string, memberName: string | undefined): MetricMathQuery => ({
    id,
    returnData: false,
    metric: metric(memberName),
  });
  const result = (expression: string): MetricMathQuery => ({
    id: "result",
    expression,
    label: `${alarm.metric} (${alarm.unit})`,
    returnData: true,
  });
  const members = listMemberNames(size);
  // AWS does not document whether MAX accepts a list of one, so a single node avoids metric math.
  if (alarm.scope === "acrossMembers" && members.length > 1) {
    return {
      metricQueries: [
        result(`MAX([${members.join(", ")}])`),
        ...members.map((each) => query(each, each)),
      ],
    };
  }
  if (alarm.expected !== undefined) {
    return {
      metricQueries: [result(`ABS(found - ${alarm.expected})`), query("found", undefined)],
    };
  }
  const { stat, ...rest } = metric(alarm.scope === "acrossMembers" ? members[0] : member);
  return { ...rest, statistic: stat };
}
