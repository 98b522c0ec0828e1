/**
 * Writes the alarms' conditions in PromQL.
 *
 * Metrics that only the agents have reach Prometheus through its CloudWatch exporter (prometheus/cloudwatch_exporter), which calls the
 * metric `backupAge` in the namespace `EtcdCluster` `etcdcluster_backup_age_maximum`.
 */

import { metricNamespace } from "../../contract/tags.ts";

/** The exporter's name for a metric. */
export function exported(metric: string, statistic: string): string {
  const snake = metric.replace(/([a-z0-9])([A-Z])/g, "$1_$2").toLowerCase();
  return `${metricNamespace.toLowerCase()}_${snake}_${statistic}`;
}

/** An expression for a metric of the cluster as a whole; missing data counts as bad. `rest` begins with what closes the function. */
export function told(cluster: string) {
  return (
    aggregate: "max" | "min" | "abs",
    metric: string,
    statistic: string,
    rest: string,
  ): string => {
    // Of the cluster as a whole: for a metric without the dimension Member, the exporter sets an empty label.
    const series = `${exported(metric, statistic)}{cluster="${cluster}",member=""}`;
    const gap = rest.startsWith(")") ? "" : " ";
    return `${aggregate}(${series}${gap}${rest} or absent(${series})`;
  };
}
