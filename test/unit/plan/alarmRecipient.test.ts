/** Tests which runs warn that the alarms reach no one. */

import { listAlarmRecipientWarnings } from "../../../components/plan/changes/alarmRecipient.ts";

const first = { memberNames: [], lastCompleted: undefined };
const after = (settings: Record<string, string> | undefined) => ({
  memberNames: ["m1"],
  lastCompleted: settings && { settings },
});
const on = { enabled: true };

test.each([
  ["a new cluster", on, first, 1],
  ["monitoring is turned on", on, after({ "monitoring.enabled": "false" }), 1],
  ["the user's topic is dropped", on, after({ "monitoring.topicArn": "(an output)" }), 1],
  ["an address", { ...on, email: "etcd@example.com" }, first, 0],
  ["the user's topic", { ...on, topicArn: "arn" }, first, 0],
  ["no monitoring", { enabled: false }, first, 0],
  ["a later run", on, after({ "monitoring.enabled": "true" }), 0],
  ["a cluster that did not record its settings", on, after(undefined), 0],
])("%s", (_, monitoring, state, count) => {
  expect(listAlarmRecipientWarnings(monitoring, state)).toHaveLength(count);
});
