/** Tests the way of events from a member's processes, through the bucket, to the operator. */

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, beforeEach, test } from "node:test";
import { buildEventObjectKey } from "../../../../components/contract/stored/events.ts";
import { readClusterEvents } from "../../../../scripts/cli/aws/events.ts";
import { buildMachineIdentity } from "../../../support/agent/agentClients.ts";
import { loadAgentAtRoot } from "../../../support/agent/agentLibrary.ts";
import { FakeS3 } from "../../../support/agent/fakeS3.ts";

const root = mkdtempSync(join(tmpdir(), "etcd-events-"));
const agent = loadAgentAtRoot(root);

const s3 = new FakeS3();
const flush = async () => agent.flushEvents(buildMachineIdentity(agent, "m2", s3.client));
const told = async () =>
  (await readClusterEvents(s3.client, "bucket", 0)).events.map(
    ({ by, kind, text }) => `${by} ${kind} ${text}`,
  );

before(async () => {
  await s3.start();
  agent.enableEventSpool();
});
beforeEach(() => {
  s3.objects.clear();
  rmSync(root, { recursive: true, force: true });
  mkdirSync(join(root, "var/cache/etcd-cluster"), { recursive: true });
});
after(async () => {
  await s3.stop();
  rmSync(root, { recursive: true });
});

test("an event is told once, also after the bucket has refused it", async () => {
  for (const text of ["term 2", "term 2", "term 3"])
    await agent.recordEventIfChanged("leader", ["election", text]);
  s3.refuse = () => true;
  await flush();
  s3.refuse = () => false;
  agent.recordEvent("machine", "reboots");
  for (let round = 0; round < 3; round += 1) await flush();
  assert.deepEqual(await told(), [
    "m2 election term 2",
    "m2 election term 3",
    "m2 machine reboots",
  ]);
});

test("a member writes a limited number of objects, and counts the events that do not fit", async () => {
  for (let round = 0; round < 40; round += 1) {
    agent.recordEvent("state", "again");
    await flush();
  }
  assert.equal(s3.objects.size, 30);
  rmSync(join(root, "run"), { recursive: true });
  await flush();
  for (let round = 0; round < 500; round += 1) agent.recordEvent("state", "again");
  await flush();
  const all = await told();
  assert.equal(all.length, 31 + 101);
  assert.ok(all.includes("m2 dropped 409 events were left out, because there were too many"));
});

test("--until ends the period, also inside an object", async () => {
  for (const times of [
    [1000, 2000],
    [2500, 4000],
    [3000, 5000],
  ]) {
    const events = times.map((at) => ({ at, kind: "state", text: "x" }));
    s3.objects.set(
      buildEventObjectKey("m1", Math.max(...times), "a"),
      Buffer.from(JSON.stringify(events)),
    );
  }
  s3.objects.set(buildEventObjectKey("m1", 6000, "a"), Buffer.from("not read"));
  const { events, problems } = await readClusterEvents(s3.client, "bucket", 2000, 3000);
  assert.deepEqual([events.map(({ at }) => at), problems], [[2000, 2500, 3000], []]);
});

test("--until finds events that were stored late, and reads no other later object", async (t) => {
  const hour = 3_600_000;
  t.mock.timers.enable({ apis: ["Date"], now: 10 * hour });
  const uploadAfterAnHour = async (text: string, at?: number) => {
    t.mock.timers.tick(hour);
    agent.recordEvent("state", text, at);
    await flush();
  };
  s3.refuse = () => true;
  for (const text of ["first refused", "second refused"]) await uploadAfterAnHour(text);
  s3.refuse = () => false;
  await flush();
  for (const text of ["later", "later", "later"]) await uploadAfterAnHour(text);
  await uploadAfterAnHour("noticed late", 11.5 * hour);
  for (const [key, body] of s3.objects)
    if (!/refused|noticed/.test(body.toString())) s3.objects.set(key, Buffer.from("not read"));
  const read = async (since: number, until: number) => {
    const { events, problems } = await readClusterEvents(s3.client, "bucket", since, until);
    return [...events.map(({ text }) => text), ...problems];
  };
  assert.deepEqual(await read(0, 12 * hour), ["first refused", "noticed late", "second refused"]);
  assert.deepEqual(await read(11.5 * hour, 11.5 * hour), ["noticed late"]);
});

test("what a member has written is shown safely, or named as unreadable", async () => {
  const put = (at: number, content: unknown): string => {
    const key = buildEventObjectKey("m7", at, "a");
    s3.objects.set(key, Buffer.from(JSON.stringify(content)));
    return key;
  };
  put(1000, [{ at: 1000, kind: "state", text: "too old" }]);
  put(3000, [{ at: 3000, kind: "state", text: "a\nb\x1b", by: "m1" }]);
  const broken = put(4000, { at: "never" });
  assert.deepEqual(await readClusterEvents(s3.client, "bucket", 2000), {
    events: [{ at: 3000, kind: "state", text: String.raw`a b\u{1b}`, by: "m7" }],
    problems: [`${broken} cannot be read`],
  });
});
