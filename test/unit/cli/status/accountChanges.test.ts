/** Tests what the commands say when boot objects are unreadable, or alarms have no subscriber. */

import assert from "node:assert/strict";
import { after, beforeEach, test } from "node:test";
import { runAlarmsCommand } from "../../../../scripts/cli/commands/alarms.ts";
import { runReplaceCommand } from "../../../../scripts/cli/commands/replace.ts";
import { runStatusCommand } from "../../../../scripts/cli/commands/status.ts";
import { setClusterSelection } from "../../../../scripts/cli/stack/selection.ts";
import { CommandRefusedError } from "../../../../scripts/cli/terminal/errors.ts";
import { buildStateWithOutputs, hostKey, outputs } from "../../../support/operatorStack.ts";
import { healthy } from "../agentAnswers.ts";
import { capture } from "../capture.ts";
import { confirmByFlag } from "../confirmation.ts";
import { member } from "../outcomes.ts";
import { staging, startShell } from "../twoAccounts.ts";

const shell = await startShell();
after(() => {
  shell.stop();
});
for (const name of Object.keys(process.env)) {
  if (name.startsWith("AWS_")) Reflect.deleteProperty(process.env, name);
}
Object.assign(process.env, shell.variables, { AWS_PROFILE: "staging" });
setClusterSelection({ stack: "dev" });
// Each command adds a listener for the exit, and Node's warning would be captured with the JSON.
process.setMaxListeners(0);

const backupBucket = `dev-${staging}-eu-central-1`;
const topic = `arn:aws:sns:eu-central-1:${staging}:dev-alarms`;
const [newer, older] = ["a".repeat(64), "b".repeat(64)];
const [approved, wanted] = ["config/m1/approved", "config/m1/wanted"];
const [artifact, olderArtifact] = [`artifacts/${newer}`, `artifacts/${older}`];
const [state, olderState] = [`config/m1/${newer}.json`, `config/m1/${older}.json`];
const nameArtifact = (sha256: string) => JSON.stringify({ artifacts: { etcd: { sha256 } } });
const usualObjects = {
  "description.json": nameArtifact(newer),
  [approved]: `${newer}\n`,
  [wanted]: `${newer}\n`,
  [state]: nameArtifact(newer),
  [olderState]: nameArtifact(older),
  [artifact]: "",
  [olderArtifact]: "",
};

interface BucketChanges {
  readonly gone?: string[];
  /** Keys that may not be read; the empty one stands for listings. */
  readonly denied?: string[];
  readonly pointer?: string;
  /** More fields for the artifact's entry in a listing. */
  readonly listed?: string;
}

function serveBucket({ gone = [], denied = [], pointer = newer, listed = "" }: BucketChanges) {
  const objects = new Map(Object.entries({ ...usualObjects, [approved]: `${pointer}\n` }));
  for (const key of gone) objects.delete(key);
  shell.replies.set("GET", ({ url = "" }) => {
    const { pathname, searchParams } = new URL(url, "http://s3");
    const [key, prefix] = [pathname.slice(backupBucket.length + 2), searchParams.get("prefix")];
    if (denied.includes(key)) return [403, ""];
    if (prefix === null) return [objects.has(key) ? 200 : 404, objects.get(key) ?? ""];
    const entries = [...objects.keys()]
      .filter((each) => each.startsWith(prefix))
      .map((each) => `<Contents><Key>${each}</Key>${each === artifact ? listed : ""}</Contents>`);
    return [200, `<R>${entries.join("")}</R>`];
  });
}

function serveAlarm(AlarmActions: string[]): void {
  const Dimensions = [{ Name: "Cluster", Value: "dev" }];
  const MetricAlarms = [{ AlarmName: "dev-a", StateValue: "OK", Dimensions, AlarmActions }];
  shell.results.set("DescribeAlarms", JSON.stringify({ MetricAlarms }));
}

beforeEach(() => {
  const members = [{ ...member, name: "m1", groupName: "dev-m1" }];
  const stack = { ...outputs, members, memberHostKeys: { m1: hostKey("m1") }, backupBucket };
  shell.reset(buildStateWithOutputs(stack).deployment.resources);
  shell.program("ssh", `echo '${JSON.stringify(healthy)}'`);
  const tags = "<Tags><member><Key>etcd-cluster:cluster</Key><Value>dev</Value></member></Tags>";
  const group = `<AutoScalingGroupName>dev-m1</AutoScalingGroupName><DesiredCapacity>1</DesiredCapacity>${tags}`;
  const groups = `<AutoScalingGroups><member>${group}</member></AutoScalingGroups>`;
  shell.results.set("DescribeAutoScalingGroups", groups);
  serveBucket({});
});

const inClass = (name: string, restore = "") => ({
  listed: `<StorageClass>${name}</StorageClass><RestoreStatus>${restore}</RestoreStatus>`,
});
const lacks = (key: string) => `the bucket lacks ${key}, which it boots from`;
const archived = `S3 has archived ${artifact}, which it boots from`;
const restored = "<RestoreExpiryDate>2020-01-01T00:00:00Z</RestoreExpiryDate>";
const restoring = "<IsRestoreInProgress>true</IsRestoreInProgress>";

const bucketCases: [string, BucketChanges, string?][] = [
  ["unused objects have expired", { gone: [olderArtifact, olderState, wanted] }],
  ["an artifact has expired", { gone: [artifact] }, lacks(artifact)],
  ["a viewer sees it too", { gone: [artifact], denied: [state] }, lacks(artifact)],
  ["the description went with it", { gone: [artifact, "description.json"] }, lacks(artifact)],
  ["the desired state has expired", { gone: [state] }, lacks(state)],
  ["everything has expired", { gone: Object.keys(usualObjects) }, lacks(approved)],
  ["a followed pointer has expired", { pointer: "wanted", gone: [wanted] }, lacks(wanted)],
  ["a followed state has expired", { pointer: "wanted", gone: [state] }, lacks(state)],
  ["a roll is unfinished", { pointer: older, gone: [olderArtifact] }, lacks(olderArtifact)],
  ["the pointer is not a hash", { pointer: "$(reboot)" }],
  ["Glacier", inClass("GLACIER"), archived],
  ["Deep Archive, being restored", inClass("DEEP_ARCHIVE", restoring), archived],
  ["Glacier, restored", inClass("GLACIER", restored)],
  ["Glacier Instant Retrieval", inClass("GLACIER_IR")],
  ["listing is denied", { gone: [artifact], denied: [""] }],
  ["the pointers are denied", { gone: [artifact], denied: [approved, wanted] }, lacks(artifact)],
];

for (const [name, changes, reason] of bucketCases) {
  test(`${name}: ${reason === undefined ? "no blocker" : "a blocker"}`, async () => {
    serveBucket(changes);
    const { result, text } = await capture(() => runStatusCommand(true, false));
    const shown = JSON.parse(text) as { launchBlockers: { m1?: { reason: string }[] } };
    assert.equal(shown.launchBlockers.m1?.map((each) => each.reason).join(), reason);
    assert.equal(result, reason === undefined ? 0 : 3);
  });
}

test("`replace` keeps the machine, and `status` has a remedy to paste", async () => {
  serveBucket(inClass("GLACIER"));
  const { result } = await capture(() => runReplaceCommand("m1", 1, confirmByFlag(true)));
  assert.ok(result instanceof CommandRefusedError);
  assert.match(result.message, /^m1 keeps its machine, because no other could launch: S3 has/);
  const { text } = await capture(() => runStatusCommand(false, true));
  assert.equal(
    /Remedy: (.*)/.exec(text)?.[1],
    `run \`aws s3 rm s3://${backupBucket}/${artifact} --region eu-central-1\`, then \`pulumi up --refresh --stack dev\``,
  );
});

const countConfirmed = (count: number): [number, string] => [
  200,
  `<R><GetTopicAttributesResult><Attributes><entry><key>SubscriptionsPending</key><value>1</value></entry><entry><key>SubscriptionsConfirmed</key><value>${count}</value></entry></Attributes></GetTopicAttributesResult></R>`,
];
const formatError = (code: string) => `<R><Error><Code>${code}</Code></Error></R>`;
const topicCases: [string, string[], [number, string], boolean?][] = [
  ["nobody has confirmed", [topic], countConfirmed(0), false],
  ["the topic is deleted", [topic], [404, formatError("NotFound")], false],
  ["somebody has confirmed", [topic], countConfirmed(1), true],
  ["the call is denied", [topic], [403, formatError("AuthorizationError")]],
  ["a function is called too", [topic, "arn:aws:lambda:r:1:function:f"], countConfirmed(0)],
];

for (const [name, actions, reply, hasSubscriber] of topicCases) {
  test(`${name}: hasSubscriber is ${String(hasSubscriber)}, and the exit code stays`, async () => {
    serveAlarm(actions);
    shell.replies.set("GetTopicAttributes", () => reply);
    const line = "alarms reach no one: confirm a subscription (`etcd-cluster runbook subscribe`)";
    for (const run of [runAlarmsCommand, (json: boolean) => runStatusCommand(json, false)]) {
      const { result, text } = await capture(() => run(false));
      assert.equal(result, 0);
      const lines = [line, "SNS can take minutes to count a subscription that was just confirmed"];
      assert.deepEqual(
        text.match(/.*(no one|SNS can).*/g) ?? [],
        hasSubscriber === false ? lines : [],
      );
      const json = await capture(() => run(true));
      assert.equal(/"hasSubscriber": ?(\w+)/.exec(json.text)?.[1], hasSubscriber?.toString());
    }
  });
}
