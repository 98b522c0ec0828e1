/** Tests that a command's event survives being overwritten, in the lab's versioned S3. */

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { buildEventObjectKey } from "../../../components/contract/stored/events.ts";
import { FakeMachineBackend } from "../../../lab/daemon/machineBackend.ts";
import { readClusterEvents } from "../../../scripts/cli/aws/events.ts";
import { createAwsClients, region, startTestLab } from "../../support/lab/frontSupport.ts";

const lab = await startTestLab(new FakeMachineBackend());
after(() => lab.stop());
const { s3 } = createAwsClients(lab.lab.endpoint);
const Bucket = "events";
await s3.createBucket({ Bucket, CreateBucketConfiguration: { LocationConstraint: region } });
await s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: "Enabled" } });

const [started, done] = ["ada started", "ada done"];
const rows: [writes: string[], shown: string, isReported: boolean][] = [
  [[started], started, false],
  [[started, done], done, false],
  [[started, started, done, done], done, false],
  [[started, done, "bob done"], done, true],
  [[started, done, "ada refused"], done, true],
  [[started, "bob failed", done], done, true],
  [[started, done, ""], done, true],
  [[...Array<string>(7).fill(started), done], started, true],
];

for (const [at, [writes, shown, isReported]] of rows.entries()) {
  test(`${writes.join(", ")} shows as ${shown}`, async () => {
    const Key = buildEventObjectKey("operator", at, "a");
    for (const [text, outcome] of writes.map((each) => each.split(" "))) {
      const Body = JSON.stringify(text === "" ? [] : [{ at, kind: "command", text, outcome }]);
      await s3.putObject({ Bucket, Key, Body });
    }
    const { events, problems } = await readClusterEvents(s3, Bucket, at);
    assert.deepEqual(
      events.map(({ text, outcome }) => `${text} ${outcome}`),
      [shown],
    );
    assert.deepEqual(problems, isReported ? [`${Key} was overwritten; the original is shown`] : []);
  });
}

test("revisions come with the first outcome, and cannot be changed later", async () => {
  const at = rows.length;
  const Key = buildEventObjectKey("operator", at, "a");
  const begun = { at, kind: "command", text: "revert", outcome: "started", person: "ada" };
  const ended = { ...begun, outcome: "done", revisions: [7] };
  const events = [{ ...ended, by: "operator" }];
  for (const event of [begun, ended])
    await s3.putObject({ Bucket, Key, Body: JSON.stringify([event]) });
  assert.deepEqual(await readClusterEvents(s3, Bucket, at), { events, problems: [] });
  await s3.putObject({ Bucket, Key, Body: JSON.stringify([{ ...ended, revisions: [8] }]) });
  const problems = [`${Key} was overwritten; the original is shown`];
  assert.deepEqual(await readClusterEvents(s3, Bucket, at), { events, problems });
});

test("with an earlier release's policy, the newest version is shown, with a warning", async () => {
  s3.middlewareStack.add(
    (next, { commandName }) =>
      (args) =>
        commandName === "ListObjectVersionsCommand"
          ? Promise.reject(new Error("denied"))
          : next(args),
    { step: "initialize" },
  );
  const { events, problems } = await readClusterEvents(
    s3,
    Bucket,
    rows.length - 1,
    rows.length - 1,
  );
  assert.deepEqual(
    events.map(({ outcome }) => outcome),
    ["done"],
  );
  assert.deepEqual(problems, [
    "overwritten events cannot be detected; that needs this release's viewerPolicy: denied",
  ]);
});
