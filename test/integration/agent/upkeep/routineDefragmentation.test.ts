/** Tests routine defragmentation and its hand-over, with three real etcds and the clock as an input. */

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { after, it } from "node:test";
import { UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";
import { connectToFirstMember } from "../../../support/agent/usageCommand.ts";
import { eventually } from "../../../support/poll.ts";

const names = ["m1", "m2", "m3"];
const cluster = new UpkeepCluster(3, 2 ** 28);
await cluster.start();
const client = connectToFirstMember(cluster);
after(async () => {
  client.close();
  await cluster.stop();
});

const spool = (name: string) => join(cluster.root(name), "var/cache/etcd-cluster");

async function readStatus(name: string, field: string): Promise<bigint> {
  const fields = await cluster.etcdctl(name, "endpoint", "status", "-w", "fields");
  return BigInt(new RegExp(`^"${field}" : (\\d+)$`, "m").exec(fields)?.[1] ?? assert.fail(fields));
}

async function elect(name: string): Promise<void> {
  const id = (await readStatus(name, "MemberID")).toString(16);
  await cluster.etcdctl(await cluster.leader(), "move-leader", id);
  for (const each of names) await cluster.serving(each);
}

const shorten = (text: string) => text.replace(/ in [\d.]+ s: \d{9} bytes became \d{1,7}$/, "");

async function runUpkeepAt(hours: number, name: string): Promise<string[]> {
  cluster.clockAheadHours = hours;
  const { done, problems } = await cluster.upkeep(name);
  assert.equal(problems["defragmentation"], undefined);
  return done.filter((task) => task.includes("defragment")).map(shorten);
}

const handOver = "moved leadership from m1 to m2, because m1 is due for a routine defragmentation";

it("space that has just become free is left alone", async () => {
  for (let at = 0; at < 100; at += 1) await client.put("large").value(Buffer.alloc(2 ** 20));
  const { header } = await client.put("large").value("");
  await cluster.etcdctl("m1", "compact", "--physical", header.revision);
  for (const name of names) {
    // Without etcd's programs, upkeep spends no time on backups and drills.
    rmSync(join(cluster.root(name), "opt/etcd-cluster/etcd/current"));
    await eventually(async () => {
      await client.put("large").value("");
      assert.ok((await readStatus(name, "DBSizeInUse")) < 1e7);
    });
  }
  await elect("m1");
  mkdirSync(spool("m1"), { recursive: true });
  assert.deepEqual(await runUpkeepAt(0, "m1"), []);
  assert.deepEqual(await runUpkeepAt(0, "m2"), []);
  assert.deepEqual(await runUpkeepAt(25.5, "m1"), []);
});

it("a leader of a new term defragments its followers, but does not hand over", async () => {
  await elect("m3");
  await elect("m1");
  assert.deepEqual(await runUpkeepAt(26, "m1"), ["defragmented m2"]);
  assert.deepEqual(await runUpkeepAt(26, "m1"), ["defragmented m3"]);
  assert.deepEqual(await runUpkeepAt(49.5, "m1"), []);
});

it("forgotten state restarts the wait", async () => {
  cluster.forget("m1");
  assert.deepEqual(await runUpkeepAt(50, "m1"), []);
  assert.deepEqual(await runUpkeepAt(73.5, "m1"), []);
});

it("then the leader hands over, unless a member is being updated", async () => {
  await client.put("etcd-cluster/turn").value("m2");
  assert.deepEqual(await runUpkeepAt(76, "m1"), []);
  await client.delete().key("etcd-cluster/turn");
  assert.deepEqual(await runUpkeepAt(76, "m1"), [handOver]);
  assert.equal(await cluster.leader(), "m2");
});

it("its successor defragments it at once, although it cannot record events", async () => {
  mkdirSync(join(spool("m2"), "events"), { recursive: true });
  assert.deepEqual(await runUpkeepAt(76, "m2"), ["defragmented m1"]);
  assert.deepEqual(await runUpkeepAt(200, "m2"), []);
});

it("an operator does not wait for a day, and the events give each reason", async () => {
  assert.equal((await cluster.agent("m1", "move-leader")).exitCode, 0);
  const lines = readFileSync(join(spool("m1"), "events"), "utf8")
    .trim()
    .split("\n");
  assert.deepEqual(
    lines
      .map((line) => JSON.parse(line) as { kind: string; text: string })
      .map(({ kind, text }) => `${kind}: ${shorten(text)}`),
    [
      "defrag: defragmented m2",
      "defrag: defragmented m3",
      `election: ${handOver}`,
      "election: moved leadership from m2 to m1, because an operator ran `move-leader`",
    ],
  );
  assert.equal((await cluster.agent("m2", "move-leader")).exitCode, 0);
  assert.equal(await cluster.leader(), "m2");
});
