/**
 * Evaluates CloudWatch alarms against recorded data points, which moto only stores. The rules are
 * from the user guide, "Using CloudWatch alarms": with periods of a minute or more, an alarm is
 * evaluated every minute, over windows that end at that time. The evaluation range is longer than
 * the evaluation periods; its most recent real points are used, and only the points still missing
 * are filled in.
 */

export interface AlarmMetricSelector {
  readonly metricName: string;
  readonly dimensions: Readonly<Record<string, string>>;
  readonly stat: string;
  /** The metric's period, in seconds. */
  readonly period: number;
}

/** The settings that determine an alarm's state. An alarm has either one metric or queries. */
export interface AlarmEvaluationConfig {
  readonly name: string;
  readonly comparisonOperator: string;
  readonly threshold: number;
  readonly evaluationPeriods: number;
  readonly datapointsToAlarm: number;
  readonly treatMissingData: string;
  readonly warmUpConfiguration?: { readonly warmUpPeriodDurationInMinutes: number } | undefined;
  readonly metricName?: string;
  readonly dimensions?: Readonly<Record<string, string>>;
  readonly statistic?: string;
  readonly period?: number;
  readonly metricQueries?: readonly {
    readonly id: string;
    readonly expression?: string;
    readonly returnData: boolean;
    readonly metric?: AlarmMetricSelector;
  }[];
}

/** A data point, as PutMetricData takes it. */
export interface PublishedMetricDatum {
  readonly MetricName?: string | undefined;
  readonly Dimensions?:
    | readonly { readonly Name?: string | undefined; readonly Value?: string | undefined }[]
    | undefined;
  readonly Timestamp?: Date | undefined;
  readonly Value?: number | undefined;
}

export type EvaluatedAlarmState = "OK" | "ALARM" | "INSUFFICIENT_DATA";

/** How many periods the evaluation range adds. AWS does not say; all its examples show two. */
const extraEvaluationPeriods = 2;

interface TimeSeriesPoint {
  /** The data point's time, in Unix seconds. */
  readonly at: number;
  readonly readableAt: number;
  readonly value: number;
}

function buildSeriesKey(name: string, dimensions: Readonly<Record<string, string>>): string {
  const sorted = Object.entries(dimensions).sort(([a], [b]) => (a < b ? -1 : 1));
  return JSON.stringify([name, sorted]);
}

/** All published data points. A series is identified by its name and exactly its dimensions. */
export class MetricDataStore {
  private readonly series = new Map<string, TimeSeriesPoint[]>();
  private readonly keepSeconds: number;

  /** @param keepSeconds retention of data points; must exceed every alarm's evaluation range */
  constructor(keepSeconds = Infinity) {
    this.keepSeconds = keepSeconds;
  }

  /** @param delaySeconds how long after its timestamp a data point becomes readable */
  add(data: readonly PublishedMetricDatum[], delaySeconds = 0): void {
    for (const { MetricName, Dimensions, Timestamp, Value } of data) {
      const dimensions = Object.fromEntries(
        (Dimensions ?? []).map((each) => [each.Name ?? "", each.Value ?? ""]),
      );
      const key = buildSeriesKey(MetricName ?? "", dimensions);
      const points = this.series.get(key) ?? [];
      const at = (Timestamp?.getTime() ?? 0) / 1000;
      points.push({ at, readableAt: at + delaySeconds, value: Value ?? NaN });
      while ((points[0]?.at ?? at) < at - this.keepSeconds) points.shift();
      this.series.set(key, points);
    }
  }

  /** Whether any data point was published for a metric. */
  hasSeries({ metricName, dimensions }: AlarmMetricSelector): boolean {
    return this.series.has(buildSeriesKey(metricName, dimensions));
  }

  /** A metric's values, newest period first; undefined where nothing was published. */
  periods(metric: AlarmMetricSelector, now: number, count: number): (number | undefined)[] {
    const points = this.series.get(buildSeriesKey(metric.metricName, metric.dimensions)) ?? [];
    return Array.from({ length: count }, (_, at) => {
      const end = now - at * metric.period;
      const values = points
        .filter(
          (point) => point.at >= end - metric.period && point.at < end && point.readableAt <= now,
        )
        .map(({ value }) => value);
      return values.length === 0 ? undefined : computeStatistic(metric.stat, values);
    });
  }
}

function computeStatistic(name: string, values: readonly number[]): number {
  switch (name) {
    case "Maximum":
      return Math.max(...values);
    case "Minimum":
      return Math.min(...values);
    case "Sum":
      return values.reduce((sum, value) => sum + value, 0);
    default:
      throw new Error(`the statistic ${name} is not known here`);
  }
}

type PeriodValues = readonly (number | undefined)[];

/** Evaluates the metric math that our alarms use: `MAX([a, b])` and `ABS(a - number)`. */
function evaluateMetricMath(
  expression: string,
  getSeries: (id: string) => PeriodValues,
): PeriodValues {
  const [, list] = /^MAX\(\[([a-z0-9, ]+)\]\)$/.exec(expression) ?? [];
  if (list !== undefined) {
    const all = list.split(", ").map(getSeries);
    return (all[0] ?? []).map((_, at) => {
      const values = all.flatMap((series) => series[at] ?? []);
      return values.length === 0 ? undefined : Math.max(...values);
    });
  }
  const [, id, expected] = /^ABS\(([a-z0-9]+) - (\d+)\)$/.exec(expression) ?? [];
  if (id === undefined) {
    throw new Error(`the expression ${expression} is not known here`);
  }
  return getSeries(id).map((value) =>
    value === undefined ? undefined : Math.abs(value - Number(expected)),
  );
}

function computeAlarmValues(
  alarm: AlarmEvaluationConfig,
  recorded: MetricDataStore,
  now: number,
): PeriodValues {
  const count = alarm.evaluationPeriods + extraEvaluationPeriods;
  const { metricQueries: queries } = alarm;
  if (queries === undefined) {
    const { metricName = "", dimensions = {}, period = 0 } = alarm;
    const metric = { metricName, dimensions, period, stat: alarm.statistic ?? "" };
    return recorded.periods(metric, now, count);
  }
  const [result, ...more] = queries.filter(({ returnData }) => returnData);
  if (result?.expression === undefined || more.length > 0) {
    throw new Error(`${alarm.name} has not one expression that returns data`);
  }
  return evaluateMetricMath(result.expression, (id) => {
    const metric = queries.find((query) => query.id === id)?.metric;
    if (metric === undefined) {
      throw new Error(`${alarm.name} has no metric ${id}`);
    }
    return recorded.periods(metric, now, count);
  });
}

const thresholdComparators: Readonly<
  Record<string, (value: number, threshold: number) => boolean>
> = {
  LessThanThreshold: (value, threshold) => value < threshold,
  GreaterThanThreshold: (value, threshold) => value > threshold,
  GreaterThanOrEqualToThreshold: (value, threshold) => value >= threshold,
};

/**
 * Applies CloudWatch's "M out of N" rule to `values`, newest first. Returns undefined if the alarm
 * keeps its state.
 */
export function evaluateMOutOfN(
  values: readonly ("breaching" | "fine" | undefined)[],
  periods: number,
  datapoints: number,
  treatMissingData: string,
): EvaluatedAlarmState | undefined {
  const real = values.filter((value) => value !== undefined).slice(0, periods);
  const filled = treatMissingData === "breaching" ? periods - real.length : 0;
  const breaching = real.filter((value) => value === "breaching").length;
  if (breaching + filled >= datapoints) return "ALARM";
  return treatMissingData === "ignore" && !real.includes("fine") ? undefined : "OK";
}

/**
 * Evaluates an alarm at the time `now`. Returns undefined if it keeps its state, which for a new
 * alarm is INSUFFICIENT_DATA. Times are in Unix seconds.
 */
export function evaluateAlarmAt(
  alarm: AlarmEvaluationConfig,
  recorded: MetricDataStore,
  now: number,
  createdAt: number,
): EvaluatedAlarmState | undefined {
  const { treatMissingData, warmUpConfiguration: warmUp } = alarm;
  const breaches = thresholdComparators[alarm.comparisonOperator];
  if (breaches === undefined || treatMissingData === "missing") {
    throw new Error(`${alarm.name}: ${alarm.comparisonOperator}, ${treatMissingData}`);
  }
  if (warmUp && now < createdAt + warmUp.warmUpPeriodDurationInMinutes * 60) return undefined;
  const values = computeAlarmValues(alarm, recorded, now).map((value) =>
    value === undefined ? undefined : breaches(value, alarm.threshold) ? "breaching" : "fine",
  );
  return evaluateMOutOfN(
    values,
    alarm.evaluationPeriods,
    alarm.datapointsToAlarm,
    treatMissingData,
  );
}
