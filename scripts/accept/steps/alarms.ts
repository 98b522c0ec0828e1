/** Checks that a new cluster raises no alarm. */

import { CloudWatch } from "@aws-sdk/client-cloudwatch";
import { alarmWarmUpMinutes } from "../../../components/plan/monitoring/alarm.ts";
import { pollUntilDefined } from "./clock.ts";
import type { AcceptanceStepContext } from "./context.ts";
import { getShellClientConfig } from "../../cli/aws/shellConfig.ts";

/** These alarms may be right about a new cluster: they measure the account's disks. */
const slowDiskAlarms = ["fsync-slow", "commit-slow"];

/** Watches the alarms until CloudWatch has evaluated all of them. A slow disk is only a caveat. */
export async function runQuietAlarmsStep({
  region,
  stack,
  signal,
}: AcceptanceStepContext): Promise<string | undefined> {
  const client = new CloudWatch({ ...getShellClientConfig(), region });
  const AlarmNamePrefix = `${stack.cluster}-`;
  const readRaisedOnceEvaluated = async (): Promise<string[] | undefined> => {
    const { MetricAlarms = [] } = await client.describeAlarms({ AlarmNamePrefix });
    if (MetricAlarms.length === 0) throw new Error(`${stack.cluster} has no alarms`);
    const raised = MetricAlarms.filter(({ StateValue }) => StateValue === "ALARM").map(
      ({ AlarmName = "" }) => AlarmName.slice(AlarmNamePrefix.length),
    );
    const unexpected = raised.filter((name) => !slowDiskAlarms.includes(name));
    if (unexpected.length > 0)
      throw new Error(`the new cluster has raised alarms: ${unexpected.join(", ")}`);
    const isPending = MetricAlarms.some(({ StateValue }) => StateValue === "INSUFFICIENT_DATA");
    return isPending ? undefined : raised;
  };
  const raised = await pollUntilDefined(
    "every alarm has left the state INSUFFICIENT_DATA",
    (alarmWarmUpMinutes + 15) * 60,
    signal,
    readRaisedOnceEvaluated,
  );
  return raised.length === 0 ? undefined : `a slow disk has raised ${raised.join(", ")}`;
}
