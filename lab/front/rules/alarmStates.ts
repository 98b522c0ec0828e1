/** Adds alarm states to DescribeAlarms: moto stores alarms and data points, but evaluates none. */

import {
  MetricDataStore,
  evaluateAlarmAt,
  type EvaluatedAlarmState,
  type AlarmEvaluationConfig,
} from "../alarmEvaluation.ts";
import type { HttpResponse } from "../call.ts";
import { AwsApiError } from "../errors.ts";
import { validationRule, type ApiRulesByOperation } from "../rule.ts";
import { checkPutMetricAlarm } from "./monitoring.ts";

/** Data points are kept for a day, the longest that a CloudWatch alarm looks back. */
const metricRetentionSeconds = 86_400;

/** How far back the lab searches for the start of an alarm's state. */
const alarmHistoryMinutes = 60;

/** What moto does not keep of an alarm. */
interface AlarmOrigin {
  /** In Unix seconds. */
  readonly createdAt: number;
  readonly warmUpMinutes?: number | undefined;
}

interface CloudWatchMetric {
  readonly MetricName: string;
  readonly Dimensions?: readonly { readonly Name: string; readonly Value: string }[];
}

/** The fields of an alarm in DescribeAlarms that its state depends on. */
interface DescribeAlarmsEntry extends Partial<CloudWatchMetric> {
  readonly AlarmName: string;
  readonly ComparisonOperator: string;
  readonly Threshold: number;
  readonly EvaluationPeriods: number;
  readonly DatapointsToAlarm?: number;
  readonly TreatMissingData?: string;
  readonly Statistic?: string;
  readonly Period?: number;
  readonly Metrics?: readonly {
    readonly Id: string;
    readonly Expression?: string;
    readonly ReturnData?: boolean;
    readonly MetricStat?: {
      readonly Metric: CloudWatchMetric;
      readonly Period: number;
      readonly Stat: string;
    };
  }[];
}

const dimensionsToRecord = (
  dimensions: CloudWatchMetric["Dimensions"] = [],
): Record<string, string> => Object.fromEntries(dimensions.map(({ Name, Value }) => [Name, Value]));

function toAlarmEvaluationConfig(alarm: DescribeAlarmsEntry): AlarmEvaluationConfig {
  const { Metrics = [], MetricName, Statistic, Period } = alarm;
  return {
    name: alarm.AlarmName,
    comparisonOperator: alarm.ComparisonOperator,
    threshold: alarm.Threshold,
    evaluationPeriods: alarm.EvaluationPeriods,
    datapointsToAlarm: alarm.DatapointsToAlarm ?? alarm.EvaluationPeriods,
    treatMissingData: alarm.TreatMissingData ?? "missing",
    ...(MetricName !== undefined && { metricName: MetricName }),
    ...(Statistic !== undefined && { statistic: Statistic }),
    ...(Period !== undefined && { period: Period }),
    dimensions: dimensionsToRecord(alarm.Dimensions),
    ...(Metrics.length > 0 && {
      metricQueries: Metrics.map(({ Id, Expression, ReturnData, MetricStat }) => ({
        id: Id,
        returnData: ReturnData ?? true,
        ...(Expression !== undefined && { expression: Expression }),
        ...(MetricStat !== undefined && {
          metric: {
            metricName: MetricStat.Metric.MetricName,
            dimensions: dimensionsToRecord(MetricStat.Metric.Dimensions),
            stat: MetricStat.Stat,
            period: MetricStat.Period,
          },
        }),
      })),
    }),
  };
}

/** Returns an alarm's state and when it began. Evaluated once a minute, since its creation. */
function getCurrentAlarmState(
  alarm: AlarmEvaluationConfig,
  recorded: MetricDataStore,
  now: number,
  createdAt: number,
): { state: EvaluatedAlarmState; since: number } {
  let current: { state: EvaluatedAlarmState; since: number } | undefined;
  for (let at = Math.floor(now / 60) * 60; at > createdAt - 60; at -= 60) {
    if (current && at < now - alarmHistoryMinutes * 60) break;
    const state = evaluateAlarmAt(alarm, recorded, at, createdAt);
    if (state === undefined) continue;
    if (current && current.state !== state) break;
    current = { state, since: Math.max(at, createdAt) };
  }
  return current ?? { state: "INSUFFICIENT_DATA", since: createdAt };
}

/** Adds alarm states to moto's response, for the alarms that say what missing data means. */
function addAlarmStates(
  response: HttpResponse,
  recorded: MetricDataStore,
  now: number,
  getOrigin: (alarmName: string) => AlarmOrigin,
): HttpResponse {
  const body = JSON.parse(response.body.toString("utf8")) as {
    MetricAlarms?: DescribeAlarmsEntry[];
  };
  const alarms = (body.MetricAlarms ?? []).map((alarm) => {
    const { createdAt, warmUpMinutes } = getOrigin(alarm.AlarmName);
    const warmUpConfiguration =
      warmUpMinutes === undefined ? undefined : { warmUpPeriodDurationInMinutes: warmUpMinutes };
    const watched = { ...toAlarmEvaluationConfig(alarm), warmUpConfiguration };
    if (watched.treatMissingData === "missing") return alarm;
    const { state, since } = getCurrentAlarmState(watched, recorded, now, createdAt);
    return { ...alarm, StateValue: state, StateUpdatedTimestamp: since };
  });
  const text = Buffer.from(JSON.stringify({ ...body, MetricAlarms: alarms }));
  return {
    ...response,
    headers: { ...response.headers, "content-length": `${text.length}` },
    body: text,
  };
}

/** Returns a function that gives each region's data points. */
export function createMetricStores(): (region: string) => MetricDataStore {
  const published = new Map<string, MetricDataStore>();
  return (region) => {
    const known = published.get(region) ?? new MetricDataStore(metricRetentionSeconds);
    published.set(region, known);
    return known;
  };
}

/** Builds the rules for metrics and alarms, which share each region's data points. */
export function createAlarmStateRules(
  getRegionStore: (region: string) => MetricDataStore,
  now: () => number = () => Date.now() / 1000,
): ApiRulesByOperation {
  const origins = new Map<string, AlarmOrigin>();
  // An alarm from before a restart of the lab counts as created at the restart.
  const restored: AlarmOrigin = { createdAt: now() };
  return {
    "monitoring:PutMetricAlarm": {
      ...validationRule(checkPutMetricAlarm),
      after: (response, { params, region }) => {
        const key = `${region} ${params.text("AlarmName") ?? ""}`;
        const minutes = params.text("WarmUpConfiguration.WarmUpPeriodDurationInMinutes");
        origins.set(key, {
          createdAt: origins.get(key)?.createdAt ?? now(),
          warmUpMinutes: minutes === undefined ? undefined : Number(minutes),
        });
        return response;
      },
    },
    "monitoring:DeleteAlarms": {
      after: (response, { params, region }) => {
        for (const name of params.list("AlarmNames")) origins.delete(`${region} ${name}`);
        return response;
      },
    },
    "monitoring:PutMetricData": {
      ...validationRule(({ params }) => {
        for (const [index, datum] of params.items("MetricData").entries()) {
          const ahead = Number(datum.text("Timestamp") ?? now()) - now();
          if (ahead > 2 * 3600 || ahead < -14 * 86_400) {
            throw new AwsApiError(
              "InvalidParameterValue",
              `MetricData.member.${index + 1}.Timestamp must be within the past two weeks, and no more than two hours in the future.`,
            );
          }
        }
      }),
      after: (response, { params, region }, { account }) => {
        if (response.status === 200) {
          getRegionStore(region).add(
            params.items("MetricData").map((datum) => ({
              MetricName: datum.text("MetricName"),
              Dimensions: datum.items("Dimensions").map((dimension) => ({
                Name: dimension.text("Name"),
                Value: dimension.text("Value"),
              })),
              Timestamp: new Date(Number(datum.text("Timestamp") ?? now()) * 1000),
              Value: Number(datum.text("Value")),
            })),
            account.metricDelaySeconds,
          );
        }
        return response;
      },
    },
    "monitoring:DescribeAlarms": {
      ...validationRule(({ params }) => {
        if (!params.has("StateValue")) return;
        throw new AwsApiError(
          "ValidationError",
          "the lab evaluates alarms after they were listed: leave StateValue out, and choose from the answer",
        );
      }),
      after: (response, { region }) =>
        response.status === 200
          ? addAlarmStates(
              response,
              getRegionStore(region),
              now(),
              (name) => origins.get(`${region} ${name}`) ?? restored,
            )
          : response,
    },
  };
}
