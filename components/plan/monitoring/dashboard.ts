/** The CloudWatch dashboard: a row of graphs for each operator's question, most urgent first. */

import { metricNamespace } from "../../contract/names/tags.ts";
import type { AlarmSettings } from "./alarm.ts";
import { defineAlarms } from "./alarms.ts";
import { listMemberNames, computeQuorumSize } from "../network/layout.ts";

export interface DashboardSettings extends AlarmSettings {
  readonly region: string;
  readonly alarmArns: readonly string[];
}

/** A dashboard widget and its position on CloudWatch's grid, which is 24 columns wide. */
interface DashboardWidget {
  readonly type: "text" | "alarm" | "metric";
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
  readonly properties: Readonly<Record<string, unknown>>;
}

interface DashboardGraph {
  readonly title: string;
  readonly metric: string;
  readonly stat: "Maximum" | "Minimum" | "Sum";
  /** The y axis's label. The metric is divided by `divisor` to get this unit. */
  readonly axis: string;
  readonly divisor?: number;
  /** Draw one line for the cluster instead of one per member. */
  readonly ofCluster?: boolean;
  readonly periodSeconds?: number;
  /** The top of the y axis, for metrics with a known maximum. */
  readonly most?: number;
  /** The keys of the alarms whose thresholds are drawn as horizontal lines. */
  readonly alarms?: readonly string[];
  /** Extra horizontal lines, by label. */
  readonly lines?: Readonly<Record<string, number>>;
  /** CloudWatch queries to plot in place of `metric`. */
  readonly queries?: readonly unknown[];
}

interface DashboardRow {
  readonly question: string;
  readonly graphs: readonly DashboardGraph[];
}

const bytesPerGiB = 2 ** 30;
const booleanAxis = { axis: "no or yes", most: 1 } as const;

function defineDashboardRows({
  clusterName,
  size,
  backendQuotaGiB,
  backup,
}: DashboardSettings): DashboardRow[] {
  const waits = `SEARCH('{${metricNamespace},Cluster,Member,Wait} MetricName="waiting" Cluster="${clusterName}"', 'Maximum', 60)`;
  return [
    {
      question: "Is the cluster available?",
      graphs: [
        { title: "Members that answer", metric: "healthy", stat: "Maximum", ...booleanAxis },
        { title: "Leader", metric: "isLeader", stat: "Maximum", ...booleanAxis },
        {
          title: "Waits, by name",
          metric: "waiting",
          stat: "Maximum",
          ...booleanAxis,
          queries: [[{ expression: waits, id: "waits", label: "" }]],
        },
      ],
    },
    {
      question: "Can another member fail?",
      graphs: [
        {
          title: "Members that each member reaches",
          metric: "rosterSeen",
          stat: "Minimum",
          axis: "members",
          most: size,
          lines: { quorum: computeQuorumSize(size) },
        },
        {
          title: "Members in etcd's list",
          metric: "memberCount",
          stat: "Maximum",
          axis: "members",
          lines: { configured: size },
        },
        {
          title: "Members with another cluster id",
          metric: "clusterIdMismatch",
          stat: "Maximum",
          axis: "members",
          most: size,
        },
      ],
    },
    {
      question: "Is it fast and stable?",
      graphs: [
        {
          title: "Syncing the log, p99",
          metric: "fsyncP99",
          stat: "Maximum",
          axis: "ms",
          alarms: ["fsync-slow"],
        },
        {
          title: "Committing the database, p99",
          metric: "commitP99",
          stat: "Maximum",
          axis: "ms",
          alarms: ["commit-slow"],
        },
        {
          title: "Leader changes in 15 minutes",
          metric: "leaderChanges",
          stat: "Sum",
          axis: "changes",
          periodSeconds: 900,
          alarms: ["leader-changes"],
        },
      ],
    },
    {
      question: "Is there enough space?",
      graphs: [
        {
          title: "Database size",
          metric: "dbSize",
          stat: "Maximum",
          axis: "GiB",
          divisor: bytesPerGiB,
          alarms: ["db-near-quota"],
          lines: { quota: backendQuotaGiB },
        },
        {
          title: "Database space in use",
          metric: "dbInUse",
          stat: "Maximum",
          axis: "GiB",
          divisor: bytesPerGiB,
          lines: { quota: backendQuotaGiB },
        },
        { title: "NOSPACE alarm", metric: "noSpace", stat: "Maximum", ...booleanAxis },
      ],
    },
    {
      question: "Can it be restored?",
      graphs: [
        ...(backup.journalSeconds === 0
          ? []
          : [
              {
                title: "Age of the newest second in the bucket",
                metric: "journalAge",
                stat: "Maximum",
                axis: "s",
                ofCluster: true,
                alarms: ["journal-old"],
              } satisfies DashboardGraph,
            ]),
        {
          title: "Age of the newest backup",
          metric: "backupAge",
          stat: "Maximum",
          axis: "minutes",
          divisor: 60,
          ofCluster: true,
          alarms: ["backup-old"],
        },
        {
          title: "Time since a drill succeeded",
          metric: "drillAge",
          stat: "Maximum",
          axis: "hours",
          divisor: 3600,
          ofCluster: true,
          alarms: ["drill-old"],
        },
        {
          title: "The newest backup passed its drill",
          metric: "drillOk",
          stat: "Minimum",
          ...booleanAxis,
          ofCluster: true,
        },
      ],
    },
    {
      question: "What is due next?",
      graphs: [
        {
          title: "Days until a certificate expires",
          metric: "certificateDaysLeft",
          stat: "Minimum",
          axis: "days",
          periodSeconds: 3600,
          alarms: ["certificate-ending"],
        },
        { title: "Generation of the data", metric: "generation", stat: "Maximum", axis: "" },
        {
          title: "Metrics that a healthy member lacks",
          metric: "unknown",
          stat: "Maximum",
          axis: "facts",
        },
      ],
    },
  ];
}

const graphWidgetHeight = 6;

/** Builds the dashboard's body, as an object that the caller serializes. */
export function buildDashboardBody(settings: DashboardSettings): {
  readonly widgets: readonly DashboardWidget[];
} {
  const { clusterName, region, alarmArns } = settings;
  const head = 2 + Math.ceil(alarmArns.length / 8) + 1;
  const rows = defineDashboardRows(settings).flatMap(
    ({ question, graphs }, index): DashboardWidget[] => {
      const y = head + index * (graphWidgetHeight + 1);
      const width = 24 / graphs.length;
      return [
        buildTextWidget(`## ${question}`, y, 1),
        ...graphs.map((graph, at): DashboardWidget => ({
          type: "metric",
          x: at * width,
          y: y + 1,
          width,
          height: graphWidgetHeight,
          properties: buildGraphProperties(graph, settings),
        })),
      ];
    },
  );
  return {
    widgets: [
      buildTextWidget(
        `# etcd cluster ${clusterName}\nWhat every alarm means and what to do: \`docs/operations.md\`. What a member is waiting for, and why: \`etcd-cluster status\`, \`etcd-cluster logs m1\`.`,
        0,
        2,
      ),
      {
        type: "alarm",
        x: 0,
        y: 2,
        width: 24,
        height: head - 2,
        properties: { title: `Alarms in ${region}`, alarms: alarmArns },
      },
      ...rows,
    ],
  };
}

function buildTextWidget(markdown: string, y: number, height: number): DashboardWidget {
  const properties = { markdown, background: "transparent" };
  return { type: "text", x: 0, y, width: 24, height, properties };
}

function buildGraphProperties(
  graph: DashboardGraph,
  settings: DashboardSettings,
): Readonly<Record<string, unknown>> {
  const { title, stat, axis, most, divisor = 1, periodSeconds = 60 } = graph;
  const table = defineAlarms(settings);
  const thresholds = (graph.alarms ?? []).map((key) => ({
    label: key,
    value: (table.find((alarm) => alarm.key === key)?.threshold ?? 0) / divisor,
    color: "#d62728",
  }));
  const lines = Object.entries(graph.lines ?? {}).map(([label, value]) => ({ label, value }));
  const horizontal = [...thresholds, ...lines];
  return {
    title,
    view: "timeSeries",
    stacked: false,
    region: settings.region,
    period: periodSeconds,
    stat,
    metrics: graph.queries ?? buildGraphSeries(graph, settings),
    yAxis: {
      left: { min: 0, ...(most === undefined ? {} : { max: most }), label: axis, showUnits: false },
    },
    legend: { position: "bottom" },
    ...(horizontal.length === 0 ? {} : { annotations: { horizontal } }),
  };
}

/** Builds a graph's `metrics`: a line for each member or for the cluster, scaled by `divisor`. */
function buildGraphSeries(
  { metric, divisor, ofCluster }: DashboardGraph,
  settings: DashboardSettings,
): unknown[] {
  const { clusterName, size } = settings;
  const lines =
    ofCluster === true
      ? [{ label: "cluster", dimensions: [] }]
      : listMemberNames(size).map((member) => ({ label: member, dimensions: ["Member", member] }));
  return lines.flatMap(({ label, dimensions }): unknown[] => {
    const query = [metricNamespace, metric, "Cluster", clusterName, ...dimensions];
    return divisor === undefined
      ? [[...query, { label }]]
      : [
          [{ expression: `raw_${label} / ${divisor}`, id: `line_${label}`, label }],
          [...query, { id: `raw_${label}`, visible: false }],
        ];
  });
}
