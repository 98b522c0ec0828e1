/** Generates the alarms' runbooks in docs/operations.md from the table of alarms. */

import type { AlarmDefinition, AlarmSettings } from "../../../components/plan/monitoring/alarm.ts";
import { defineAlarms } from "../../../components/plan/monitoring/alarms.ts";
import { resolveClusterOptions } from "../../../components/plan/settings/options.ts";

/** The documentation gives the thresholds of a cluster with default settings. */
export const documentedCluster: AlarmSettings = resolveClusterOptions("etcd", {
  region: "eu-central-1",
  adminCidrs: [],
  // A second region adds an alarm, which needs its runbook too.
  backup: { secondRegion: "eu-west-1" },
});

function formatThresholdTime(seconds: number): string {
  const [amount, unit] =
    seconds % 3600 === 0
      ? [seconds / 3600, "hour"]
      : [Math.round((10 * seconds) / 60) / 10, "minute"];
  return `${amount} ${unit}${amount === 1 ? "" : "s"}`;
}

function formatThreshold({ threshold, unit }: Pick<AlarmDefinition, "threshold" | "unit">): string {
  switch (unit) {
    case "bytes":
      return `${threshold / 2 ** 30} GiB`;
    case "s":
      return formatThresholdTime(threshold);
    default:
      // Drop the end of a unit such as "ms, 99th percentile of a minute".
      return threshold === 0 ? "0" : `${threshold} ${unit.replace(/,.*/, "")}`;
  }
}

/** Formats an alarm's condition, such as "`fsyncP99` is above 10 ms for 10 minutes". */
function formatAlarmCondition({
  metric,
  comparison,
  expected,
  periodSeconds,
  periods,
  ...alarm
}: AlarmDefinition): string {
  const words = { "<": "is below", ">": "is above", ">=": "is at least" } as const;
  const wrong = comparison === "<" ? "no" : "yes";
  const is =
    expected !== undefined
      ? `is not ${expected}`
      : alarm.unit === "no or yes"
        ? `is "${wrong}"`
        : `${words[comparison]} ${formatThreshold(alarm)}`;
  const during = alarm.unit.startsWith("in ")
    ? ""
    : ` for ${formatThresholdTime(periods * periodSeconds)}`;
  return `\`${metric}\` ${is}${during}`;
}

/** Turns paths such as `docs/runbooks/diagnose.md#no-machine-starts` into Markdown links. */
function linkPagePaths(text: string): string {
  return text.replace(
    /docs\/([\w/-]+\.md)(?:#([a-z-]+))?/g,
    (address, page: string, anchor?: string) => {
      const words = anchor?.replaceAll("-", " ").replace("a members ", "a member's ") ?? page;
      return `[${words}](${address.slice("docs/".length)})`;
    },
  );
}

function formatAlarmRunbooks(): string {
  return defineAlarms(documentedCluster)
    .flatMap((row) => [
      `#### ${row.key}`,
      "",
      `${row.meaning} (${row.severity}: ${formatAlarmCondition(row)})`,
      "",
      linkPagePaths(row.action),
      "",
    ])
    .join("\n")
    .trimEnd();
}

/** Returns docs/operations.md with its alarm runbooks regenerated. */
export function withAlarmRunbooks(page: string): string {
  const part = /<!-- alarms: [^]*<!-- \/alarms -->/;
  if (!part.test(page)) throw new Error("the page has no <!-- alarms: … --> … <!-- /alarms -->");
  const begin = "<!-- alarms: written by npm run generate -->";
  return page.replace(part, () => `${begin}\n\n${formatAlarmRunbooks()}\n\n<!-- /alarms -->`);
}
