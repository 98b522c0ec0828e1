/** Probes AWS behaviour that the documentation leaves open. */

import { CloudWatch } from "@aws-sdk/client-cloudwatch";
import type { AwsQuestionName } from "../questions.ts";
import { getProbeAlarmName, acceptanceInstanceTypes } from "../settings.ts";
import { listDebianAmis } from "./accountFacts.ts";
import { pollUntilDefined } from "./clock.ts";
import type { AcceptanceStepContext } from "./context.ts";
import { probeIoScheduler, probeVolumeLifecycle } from "./volumeProbe.ts";
import { getShellClientConfig } from "../../cli/aws/shellConfig.ts";

/** The probes for the report's questions that no other step answers. */
const awsBehaviourProbes: readonly (readonly [
  AwsQuestionName,
  (context: AcceptanceStepContext) => Promise<string>,
])[] = [
  ["defaultVpc", probeDefaultVpc],
  ["groupOfOne", probeGroupWithExistingInterface],
  ["imageEnds", probeAmiDeprecation],
  ["blankVolume", probeVolumeLifecycle],
  ["scheduler", probeIoScheduler],
  ["alarmOfOne", probeSingleMetricAlarm],
  ["alarmSpeaks", probeAlarmNotification],
  [
    "silentCommand",
    () => Promise.reject(new Error(`${acceptanceInstanceTypes.member} is not such a type`)),
  ],
];

/** Runs every probe. A probe that fails is recorded as unanswered, and the run continues. */
export async function runAwsBehaviourProbes(context: AcceptanceStepContext): Promise<void> {
  for (const [name, probe] of awsBehaviourProbes) {
    try {
      context.recordAnswer(name, await probe(context));
    } catch (error) {
      context.signal.throwIfAborted();
      context.recordUnanswered(name, error);
    }
  }
}

async function probeDefaultVpc({ ec2 }: AcceptanceStepContext): Promise<string> {
  const { Vpcs = [] } = await ec2.describeVpcs({});
  return Vpcs.some(({ IsDefault }) => IsDefault === true) ? "yes" : "no";
}

/** The cluster exists, so AWS accepted its groups; that is proof only without a default VPC. */
async function probeGroupWithExistingInterface(context: AcceptanceStepContext): Promise<string> {
  if ((await probeDefaultVpc(context)) === "no") return "yes";
  throw new Error(
    "yes, but the account has a default VPC, and the question is about accounts without one",
  );
}

async function probeAmiDeprecation({ ec2 }: AcceptanceStepContext): Promise<string> {
  const [newest] = await listDebianAmis(ec2);
  return newest?.DeprecationTime === undefined ? "no" : "yes";
}

/**
 * Whether an alarm takes a list of one metric. If this is interrupted, the clean-up removes the
 * alarm.
 */
async function probeSingleMetricAlarm({ region, stack }: AcceptanceStepContext): Promise<string> {
  const client = new CloudWatch({ ...getShellClientConfig(), region });
  const AlarmName = getProbeAlarmName(stack.cluster);
  const Metric = { Namespace: "EtcdCluster", MetricName: "Probe" };
  try {
    await client.putMetricAlarm({
      AlarmName,
      EvaluationPeriods: 1,
      Threshold: 1,
      ComparisonOperator: "GreaterThanThreshold",
      Metrics: [
        { Id: "m1", MetricStat: { Metric, Period: 60, Stat: "Maximum" }, ReturnData: false },
        { Id: "all", Expression: "MAX([m1])", ReturnData: true },
      ],
    });
  } catch (error) {
    if (error instanceof Error && error.name.startsWith("Validation")) return "no";
    throw error;
  }
  await client.deleteAlarms({ AlarmNames: [AlarmName] });
  return "yes";
}

/** Triggers an alarm, and reads from its history whether it reached the encrypted SNS topic. */
async function probeAlarmNotification({
  region,
  stack,
  signal,
}: AcceptanceStepContext): Promise<string> {
  const client = new CloudWatch({ ...getShellClientConfig(), region });
  const { MetricAlarms = [] } = await client.describeAlarms({
    AlarmNamePrefix: `${stack.cluster}-`,
  });
  const AlarmName = MetricAlarms.find(
    ({ AlarmActions = [] }) => AlarmActions.length > 0,
  )?.AlarmName;
  if (AlarmName === undefined) throw new Error("no alarm has a topic");
  const StateReason = "an acceptance run tests this notification";
  await client.setAlarmState({ AlarmName, StateValue: "ALARM", StateReason });
  return pollUntilDefined("the alarm notifies its topic", 120, signal, async () => {
    const { AlarmHistoryItems = [] } = await client.describeAlarmHistory({
      AlarmName,
      HistoryItemType: "Action",
    });
    const output = AlarmHistoryItems[0]?.HistorySummary;
    return output === undefined ? undefined : output.startsWith("Successfully") ? "yes" : "no";
  });
}
