/** The type of a row in the table of alarms. */

import type { ResolvedMonitoringSettings } from "../settings/monitoring.ts";

/** The cluster's settings that decide which alarms exist, and their thresholds. */
export interface AlarmSettings {
  readonly clusterName: string;
  readonly size: number;
  readonly backendQuotaGiB: number;
  readonly loadBalancer: boolean;
  readonly bastion: { readonly create: boolean };
  readonly monitoring: Omit<ResolvedMonitoringSettings, "email" | "scrapeCidrs">;
  readonly backup: { readonly journalSeconds: number; readonly hasCopy: boolean };
}

/** How urgently an operator must react to an alarm. */
export const AlarmSeverity = {
  /** React now: requests fail or data is at risk, or the next failure will cause that. */
  critical: "critical",
  /** React within the day. */
  warning: "warning",
} as const;
export type AlarmSeverity = (typeof AlarmSeverity)[keyof typeof AlarmSeverity];

/**
 * Whose metric an alarm watches. `eachMember` makes one alarm per member; `acrossMembers` makes one
 * alarm on the largest of the members' values. `balancer` and `bastion` have metrics of AWS, not of
 * the agents.
 */
export type AlarmMetricScope = "cluster" | "eachMember" | "acrossMembers" | "balancer" | "bastion";

/** One alarm, independent of CloudWatch and Prometheus. */
export interface AlarmDefinition {
  /** The end of the alarm's name, and its runbook's heading in docs/operations.md. */
  readonly key: string;
  readonly severity: AlarmSeverity;
  /** What the raised alarm says about the cluster. */
  readonly meaning: string;
  /** What the operator should do when the alarm is raised. */
  readonly action: string;
  /** The metric's name in CloudWatch. */
  readonly metric: string;
  readonly scope: AlarmMetricScope;
  readonly statistic: "Maximum" | "Minimum" | "Sum";
  /** If set, the threshold applies to the metric's absolute distance from this value. */
  readonly expected?: number;
  readonly comparison: "<" | ">" | ">=";
  readonly threshold: number;
  readonly unit: string;
  readonly periodSeconds: number;
  /** How many consecutive periods must breach the threshold to raise the alarm. */
  readonly periods: number;
  /**
   * What CloudWatch makes of a missing metric. By default the alarm keeps its state, because silence
   * shows neither that the fault has begun nor that it is over.
   */
  readonly missingData?: "breaching" | "notBreaching";
  /**
   * The condition in PromQL, if etcd's own metrics can express it. Otherwise it is derived. Select
   * those metrics with `job="etcd"`, to which the rules add the cluster's label.
   */
  readonly prometheus?: string;
  /** PromQL on etcd's own metrics that catches most cases. It is added to the derived condition. */
  readonly prometheusApproximation?: string;
}

export const secondsPerMinute = 60;

/**
 * How long CloudWatch waits before it evaluates a new alarm that missing data raises. An agent sends
 * once a minute, a new metric may take two to become readable, and its period has to end.
 */
export const alarmWarmUpMinutes = 5;
