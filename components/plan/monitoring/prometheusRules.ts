/** Generates the alerting rules for Prometheus. */

import { metricNamespace } from "../../contract/names/tags.ts";
import { AlarmSeverity, type AlarmDefinition, type AlarmSettings } from "./alarm.ts";
import { defineAlarms } from "./alarms.ts";

interface PrometheusAlert extends Pick<AlarmDefinition, "key" | "severity" | "meaning" | "action"> {
  readonly expression: string;
  readonly minutes: number;
  readonly runbook: string;
}

/** The matcher with which the table of alarms selects etcd's own metrics. */
const etcdJobMatcher = 'job="etcd"';

/** Not `cluster`, which many scrape configurations already use for a Kubernetes cluster's name. */
const clusterLabel = "etcd_cluster";

/**
 * Confines a condition on etcd's own metrics to the targets with this cluster's label. If there have
 * been none for a day, it applies to the targets without that label, as earlier releases'
 * scrape configurations have them. Matching both at once, or switching as soon as the labelled
 * targets vanish, would let a healthy cluster without the label hide this one.
 */
function confineToCluster(condition: string, clusterName: string): string {
  if (!condition.includes(etcdJobMatcher)) return condition;
  const addLabel = (expression: string, value: string): string =>
    expression.replaceAll(etcdJobMatcher, `${etcdJobMatcher},${clusterLabel}="${value}"`);
  const isLabelled = addLabel(`present_over_time(up{${etcdJobMatcher}}[1d])`, clusterName);
  return [
    // An alert keeps its labels, and so keeps firing, when its targets get the cluster's label.
    `(max without(${clusterLabel}) (${addLabel(condition, clusterName)}) and on() ${isLabelled})`,
    `((${addLabel(condition, "")}) unless on() ${isLabelled})`,
  ].join(" or ");
}

function convertAlarmToAlert(alarm: AlarmDefinition, clusterName: string): PrometheusAlert {
  const conditions = [
    alarm.prometheus ?? formatAgentCondition(alarm, clusterName),
    alarm.prometheusApproximation ?? [],
  ]
    .flat()
    .map((condition) => confineToCluster(condition, clusterName));
  // These expressions have their own range, such as `[15m]`, so `for` would count it twice.
  const minutes = alarm.scope === "acrossMembers" ? 0 : (alarm.periodSeconds * alarm.periods) / 60;
  return { ...alarm, expression: conditions.join(" or "), minutes, runbook: alarm.key };
}

/**
 * In CloudWatch, silent agents raise `no-leader`. In Prometheus that alert reads etcd's own metrics,
 * so the agents need another.
 */
function defineSilenceAlert({ clusterName }: AlarmSettings): PrometheusAlert {
  const series = `${metricNamespace.toLowerCase()}_unknown_maximum{cluster="${clusterName}",member=""}`;
  return {
    key: "agents-silent",
    runbook: "member-down",
    severity: AlarmSeverity.critical,
    meaning: "The agents' metrics have stopped, so no alert watches the backups and the data.",
    action: "If `etcd-cluster status` shows healthy members, check the CloudWatch exporter.",
    // Only a metric that has stopped is a fault: without the exporter, it has never been there.
    expression: `absent(${series}) and on() present_over_time(${series}[1d])`,
    minutes: 5,
  };
}

/**
 * Formats the alarms as a Prometheus rules file. etcd's own metrics are scraped as the job `etcd`
 * (docs/clients.md); the agents' metrics come through prometheus/cloudwatch_exporter.
 */
export function formatPrometheusRules(settings: AlarmSettings): string {
  // The bastion's metric has only an instance id as its label, which these rules cannot know.
  const alerts = defineAlarms(settings)
    .filter(({ scope }) => scope !== "bastion")
    .map((row) => convertAlarmToAlert(row, settings.clusterName));
  const rules = [...alerts, defineSilenceAlert(settings)].flatMap((alarm) => {
    const name = alarm.key.replace(/(^|-)([a-z])/g, (_, __, letter: string) =>
      letter.toUpperCase(),
    );
    // Every JSON string is a YAML string.
    return [
      `      - alert: Etcd${name}`,
      `        expr: ${JSON.stringify(alarm.expression)}`,
      `        for: ${alarm.minutes}m`,
      `        labels:`,
      `          severity: ${alarm.severity}`,
      `          cluster: ${JSON.stringify(settings.clusterName)}`,
      `        annotations:`,
      `          summary: ${JSON.stringify(alarm.meaning)}`,
      `          description: ${JSON.stringify(alarm.action)}`,
      `          runbook: ${JSON.stringify(`docs/operations.md#${alarm.runbook}`)}`,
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
  return `${value} ${comparison} ${threshold}`;
}
