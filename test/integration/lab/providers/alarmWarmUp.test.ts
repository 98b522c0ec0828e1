/** Tests a new cluster's alarms through the lab's provider and API, and `accept`'s check of them. */

import assert from "node:assert/strict";
import { after, before, mock, test } from "node:test";

import { defineAlarms } from "../../../../components/plan/monitoring/alarms.ts";
import { buildCloudWatchAlarms } from "../../../../components/plan/monitoring/cloudWatchAlarms.ts";
import { labAdminCredentials } from "../../../../lab/paths.ts";
import { addAlarmWarmUp } from "../../../../lab/providers/aws/alarmWarmUp.ts";
import { awsProviderDefinition } from "../../../../lab/providers/aws/definition.ts";
import type { PropertyMap } from "../../../../lab/providers/shared/value.ts";
import { bridgeTerraformProvider } from "../../../../lab/providers/terraform/bridge.ts";
import { ensureTerraformProvider } from "../../../../lab/providers/terraform/install.ts";
import { runQuietAlarmsStep } from "../../../../scripts/accept/steps/alarms.ts";
import type { AcceptanceStepContext } from "../../../../scripts/accept/steps/context.ts";
import { documentedCluster } from "../../../../scripts/build/pages/alarmRunbooks.ts";
import {
  createAwsClients,
  region,
  startTestLab,
  type TestLab,
} from "../../../support/lab/frontSupport.ts";
import { ProviderClient } from "../../../support/lab/providerClient.ts";

const alarmType = "aws:cloudwatch/metricAlarm:MetricAlarm";

let lab: TestLab;
let provider: ProviderClient;
before(async () => {
  lab = await startTestLab();
  process.env["AWS_ENDPOINT_URL"] = lab.lab.endpoint;
  process.env["AWS_ACCESS_KEY_ID"] = labAdminCredentials.accessKeyId;
  process.env["AWS_SECRET_ACCESS_KEY"] = labAdminCredentials.secretAccessKey;
  const folder = await ensureTerraformProvider(awsProviderDefinition, () => undefined);
  const bridge = bridgeTerraformProvider(awsProviderDefinition, folder);
  provider = await ProviderClient.start(addAlarmWarmUp(bridge), { region });
});
after(async () => {
  provider.stop();
  await lab.stop();
});

/** Sets the clock of this process, which serves the lab's API too, to a minute of the test. */
function takeOverClock() {
  mock.timers.reset();
  const start = Math.floor(Date.now() / 60_000) * 60_000;
  mock.timers.enable({ apis: ["Date"], now: start });
  return (minute: number) => {
    mock.timers.setTime(start + minute * 60_000);
  };
}

function buildAlarm(clusterName: string, key: string) {
  const settings = { ...documentedCluster, clusterName };
  const row = defineAlarms(settings).find((each) => each.key === key);
  assert.ok(row);
  return buildCloudWatchAlarms(row, settings)[0]?.alarm as unknown as PropertyMap;
}

const cloudWatch = () => createAwsClients(lab.lab.endpoint).cloudWatch;
const readState = async (name: string) =>
  (await cloudWatch().describeAlarms({ AlarmNames: [name] })).MetricAlarms?.[0]?.StateValue;
const publish = (cluster: string, MetricName: string, Value: number) =>
  cloudWatch().putMetricData({
    Namespace: "EtcdCluster",
    MetricData: [{ MetricName, Value, Dimensions: [{ Name: "Cluster", Value: cluster }] }],
  });
const runAcceptStep = (cluster: string, signal = new AbortController().signal) =>
  runQuietAlarmsStep({ region, stack: { cluster }, signal } as unknown as AcceptanceStepContext);

test("a cluster that never sends a metric pages after the warm-up, and fails accept", async () => {
  const setMinute = takeOverClock();
  await provider.create(alarmType, buildAlarm("mute", "no-leader"));
  await provider.create(alarmType, buildAlarm("mute", "corrupt"));
  setMinute(4);
  assert.equal(await readState("mute-no-leader"), "INSUFFICIENT_DATA");
  // The step keeps waiting while an alarm has not been evaluated.
  await assert.rejects(runAcceptStep("mute", AbortSignal.timeout(1000)), {
    name: /^(Abort|Timeout)Error$/,
  });
  setMinute(5);
  await assert.rejects(runAcceptStep("mute"), {
    message: "the new cluster has raised alarms: no-leader",
  });
});

test("a warm-up is a change, stays through a refresh, and can be removed", async () => {
  takeOverClock();
  const args = buildAlarm("changed", "no-leader");
  const without = { ...args };
  delete without["warmUpConfiguration"];
  const old = await provider.create(alarmType, without);
  assert.deepEqual((await provider.diff(alarmType, old, args)).details, {
    warmUpConfiguration: "ADD",
  });
  const read = await provider.read(alarmType, await provider.update(alarmType, old, args));
  assert.ok(read);
  assert.equal((await provider.diff(alarmType, read, args)).changed, false);
  assert.equal(await readState("changed-no-leader"), "INSUFFICIENT_DATA");
  await provider.update(alarmType, read, without);
  assert.equal(await readState("changed-no-leader"), "ALARM");
});

test("late metrics count after their delay, and silence keeps an alarm's state", async () => {
  const setMinute = takeOverClock();
  await fetch(`${lab.lab.endpoint}/_lab/account`, {
    method: "POST",
    body: '{"metricDelaySeconds": 120}',
  });
  await provider.create(alarmType, buildAlarm("late", "corrupt"));
  await publish("late", "corrupt", 0);
  setMinute(1);
  await publish("late", "corrupt", 1);
  assert.equal(await readState("late-corrupt"), "INSUFFICIENT_DATA");
  setMinute(2);
  assert.equal(await runAcceptStep("late"), undefined);
  setMinute(90);
  assert.equal(await readState("late-corrupt"), "ALARM");
});
