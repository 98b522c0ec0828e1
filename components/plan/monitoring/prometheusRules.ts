/** Generates the alerting rules for Prometheus. */

import { metricNamespace } from "../../contract/tags.ts";
import type { AlarmDefinition, AlarmSettings } from "./alarm.ts";
import { defineAlarms } from "./alarms.ts";

/**
 * Formats the alarms as a Prometheus rules file. etcd's own metrics are scraped as the job `etcd`
 * (docs/clients.md); the agents' metrics come through prometheus/cloudwatch_exporter.
 */
export function formatPrometheusRules(settings: AlarmSettings): string {
  const rules = defineAlarms(settings).flatMap((alarm) => {
    const minutes = (alarm.periodSeconds * alarm.periods) / 60;
    const name = alarm.key.replace(/(^|-)([a-z])/g, (_, __, letter: string) =>
      letter.toUpperCase(),
    );
    const conditions = [
      alarm.prometheus ?? formatAgentCondition(alarm, settings.clusterName),
      alarm.prometheusApproximation ?? [],
    ];
    // Every JSON string is a YAML string.
    return [
      `      - alert: Etcd${name}`,
      `        expr: ${JSON.stringify(conditions.flat().join(" or "))}`,
      // These expressions have their own range, such as `[15m]`, so `for` would count it twice.
      `        for: ${alarm.scope === "acrossMembers" ? 0 : minutes}m`,
      `        labels:`,
      `          severity: ${alarm.severity}`,
      `          cluster: ${JSON.stringify(settings.clusterName)}`,
      `        annotations:`,
      `          summary: ${JSON.stringify(alarm.meaning)}`,
      `          description: ${JSON.stringify(alarm.action)}`,
      `          runbook: ${JSON.stringify(`docs/operations.md#${alarm.key}`)}`,
    ];
  });
  return [
    "# Made from the table of alarms (components/plan/monitoring/alarms.ts). Thresholds and labels are those of one cluster: a program gets its own",
    "# cluster's as `cluster.prometheusRules`.",
    "groups:",
    `  - name: ${JSON.stringify(`etcd ${settings.clusterName}`)}`,
    "    rules:",
    ...rules,
    "",
  ].join("\n");
}

/**
 * Formats an alarm's condition on an agent's metric as PromQL. The CloudWatch exporter turns the
 * maximum of `backupAge` into `etcdcluster_backup_age_maximum`, with an empty `member` label if the
 * metric is cluster-wide.
 */
function formatAgentCondition(alarm: AlarmDefinition, clusterName: string): string {
  const { metric, statistic, scope, expected, comparison, threshold } = alarm;
  const snakeCase = metric.replace(/([a-z0-9])([A-Z])/g, "$1_$2");
  const name = `${metricNamespace}_${snakeCase}_${statistic}`.toLowerCase();
  const member = scope === "cluster" ? 'member=""' : 'member!=""';
  const series = `${name}{cluster="${clusterName}",${member}}`;
  if (scope === "eachMember") return `${series} ${comparison} ${threshold}`;
  const aggregate = statistic === "Minimum" ? "min" : "max";
  const value = expected === undefined ? `${aggregate}(${series})` : `abs(${series} - ${expected})`;
  // One alert reports that the agents' metrics have stopped; the others would name a wrong cause.
  if (alarm.key !== "facts-missing") return `${value} ${comparison} ${threshold}`;
  // Only a metric that has stopped is a fault: without the exporter, it has never been there.
  const stopped = `absent(${series}) and on() present_over_time(${series}[1d])`;
  return `${value} ${comparison} ${threshold} or (${stopped})`;
}
