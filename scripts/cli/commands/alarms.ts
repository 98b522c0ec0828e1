/** `alarms`: lists the cluster's CloudWatch alarms, and the runbooks of the raised ones. */

import type { MetricAlarm } from "@aws-sdk/client-cloudwatch";
import { listClusterAlarms, runbookLinkPattern } from "../aws/alarms.ts";
import { readClusterNameTag } from "../aws/fencing.ts";
import { hasConfirmedSubscriber } from "../aws/subscribers.ts";
import { describeSubscribers } from "../status/report.ts";
import { readStackOutputs } from "../stack/outputs.ts";
import { formatTimeAgo, formatTable } from "../terminal/table.ts";
import { exitCodes, printResult, printJson } from "../terminal/output.ts";
import { addStackFlagsToCommands } from "../stack/suggestedCommands.ts";

/** Replaces links to docs/, which a user's project lacks, with `etcd-cluster runbook` commands. */
function replaceRunbookLinks(description: string): string {
  return addStackFlagsToCommands(
    description.replace(runbookLinkPattern, "`etcd-cluster runbook $1`"),
  );
}

/** Formats the table of alarms, raised ones first, followed by the raised alarms' descriptions. */
export function formatAlarmTable(
  cluster: string,
  all: readonly MetricAlarm[],
  now: number,
): string {
  const rank = ({ StateValue }: MetricAlarm): number =>
    ["ALARM", "INSUFFICIENT_DATA", "OK"].indexOf(StateValue ?? "");
  const sorted = [...all].sort(
    (a, b) => rank(a) - rank(b) || (a.AlarmName ?? "").localeCompare(b.AlarmName ?? ""),
  );
  const rows = sorted.map(({ AlarmName = "", StateValue = "", StateUpdatedTimestamp }) => [
    AlarmName.replace(`${cluster}-`, ""),
    StateValue,
    StateUpdatedTimestamp === undefined ? "" : formatTimeAgo(StateUpdatedTimestamp.getTime(), now),
  ]);
  const raised = sorted.filter(({ StateValue }) => StateValue === "ALARM");
  return [
    formatTable(["ALARM", "STATE", "SINCE"], rows),
    "",
    raised.length === 0
      ? `none of ${all.length} alarms is raised`
      : `${raised.length} of ${all.length} alarms raised:`,
    ...raised.map(
      ({ AlarmName, AlarmDescription = "" }) =>
        `  ${AlarmName}: ${replaceRunbookLinks(AlarmDescription)}`,
    ),
  ].join("\n");
}

export async function runAlarmsCommand(json = false): Promise<number> {
  const cluster = await readClusterNameTag((await readStackOutputs()).members);
  const all = await listClusterAlarms(cluster);
  if (all.length === 0) {
    throw new Error(
      `${cluster} has no alarms: monitoring.enabled is false, or \`pulumi up\` has not finished`,
    );
  }
  const listed = all.map(
    ({ AlarmName = "", StateValue, StateUpdatedTimestamp, AlarmDescription }) => ({
      name: AlarmName.replace(`${cluster}-`, ""),
      state: StateValue,
      since: StateUpdatedTimestamp,
      description: AlarmDescription,
    }),
  );
  const hasSubscriber = await hasConfirmedSubscriber(all);
  const lines = [formatAlarmTable(cluster, all, Date.now()), ...describeSubscribers(hasSubscriber)];
  if (json) printJson({ cluster, alarms: listed, hasSubscriber });
  else printResult(lines.join("\n"));
  return listed.some(({ state }) => state === "ALARM") ? exitCodes.unhealthy : exitCodes.ok;
}
