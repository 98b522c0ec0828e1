/** What an alarm consists of. */

import type { ResolvedMonitoring } from "../settings/monitoring.ts";

/** What the table depends on. */
export interface AlarmBasis {
  readonly clusterName: string;
  readonly size: number;
  readonly backendQuotaGiB: number;
  readonly monitoring: ResolvedMonitoring;
  readonly backup: { readonly journalSeconds: number };
}

/** How soon an operator must look. */
export const Severity = {
  /** Now: requests fail, data is in danger, or the next failure causes one of these. */
  critical: "critical",
  /** Today. */
  warning: "warning",
} as const;
/** How soon an operator must look. */
export type Severity = (typeof Severity)[keyof typeof Severity];

/** What a metric describes. `eachMember`: one alarm per member. `acrossMembers`: the largest of the members' values. */
export type Scope = "cluster" | "eachMember" | "acrossMembers";

/** One alarm. */
export interface Alarm {
  /** Part of its name, and its heading in docs/operations.md. */
  readonly key: string;
  readonly severity: Severity;
  /** What it means. */
  readonly meaning: string;
  /** What to do. */
  readonly action: string;
  /** As the agent publishes it. */
  readonly metric: string;
  readonly scope: Scope;
  readonly statistic: "Maximum" | "Minimum" | "Sum";
  /** The alarm compares the metric's distance from this value. */
  readonly expected?: number;
  readonly comparison: "<" | ">" | ">=";
  readonly threshold: number;
  readonly unit: string;
  /** Where the figure comes from. */
  readonly source: string;
  readonly periodSeconds: number;
  /** Number of consecutive periods. */
  readonly periods: number;
  /** The same condition in PromQL. */
  readonly prometheus: string;
}

/** Seconds of the shortest period. */
export const minute = 60;
/** Names a rule of etcd's own monitoring as the source of a threshold. */
export const mixin = (name: string): string => `etcd's mixin, ${name}`;
