/** Tests that a member finds the damaged values that its data has passed on to a new generation. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "node:test";
import { readPossibleDataLoss } from "../../../../scripts/cli/status/dataLoss.ts";
import { UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";

const folder = mkdtempSync(join(tmpdir(), "etcd-source-check-"));
const cluster = new UpkeepCluster(1, 2 ** 26);
const { cloud } = cluster;
await cluster.start();
after(async () => {
  await cluster.stop();
  rmSync(folder, { recursive: true });
});
const onM1 = (path: string): string => join(cluster.root("m1"), path);
mkdirSync(onM1("var/cache/etcd-cluster"), { recursive: true });

await cluster.etcdctl("m1", "put", "balance", "RIGHT-VALUE");
await cluster.agent("m1", "backup", "--reason", "asked");
const [backup] = cloud.backups();
await cluster.etcdctl("m1", "put", "after", "the backup");
await cluster.etcdctl("m1", "snapshot", "save", join(folder, "source.db"));

/** Makes the record and the volume say that a generation began from data with this value. */
function beginGeneration(generation: number, value: string, holder?: string) {
  const text = readFileSync(join(folder, "source.db"), "latin1").replaceAll("RIGHT-VALUE", value);
  const bytes = Buffer.from(text, "latin1");
  const sha256 = createHash("sha256").update(bytes).digest("hex");
  const key = `control/sources/${sha256}`;
  cloud.put(key, bytes);
  cloud.objectMetadata.set(key, holder === undefined ? {} : { "copy-of": holder });
  const rank = { generation: 1, term: 2, index: 1000 };
  const record = { generation, source: { kind: "snapshot", key, sha256, rank, bump: 1 } };
  cluster.writeRecord(record);
  const marker = onM1("var/lib/etcd/data/etcd-cluster.json");
  const before = JSON.parse(readFileSync(marker, "utf8")) as object;
  writeFileSync(marker, JSON.stringify({ ...before, generation }));
  return record;
}

/** Runs upkeep as after a reboot, and returns what it says about the source. */
async function runUpkeep() {
  const spool = onM1("var/cache/etcd-cluster/events");
  cluster.forget("m1");
  writeFileSync(spool, "");
  const { stderr } = await cluster.agent("m1", "upkeep");
  const events = readFileSync(spool, "utf8").match(/(?<="text":")[^"]* value[^"]*/g) ?? [];
  return { events: [...events], keys: [...(stderr.match(/damaged value: .*/g) ?? [])] };
}

async function sendAlarmMetric(): Promise<number | undefined> {
  await cluster.look("m1");
  const sent = cloud.calls.at(-1)?.MetricData;
  return sent?.find(({ MetricName }) => MetricName === "valuesDamaged")?.Value;
}

const silence = { events: [], keys: [] };

it("an intact source is checked once, and raises no alarm", async () => {
  await cluster.upkeep("m1");
  beginGeneration(2, "RIGHT-VALUE", "m1");
  assert.deepEqual(await runUpkeep(), {
    events: ["the values that generation 2 began with match the bucket's, up to revision 2"],
    keys: [],
  });
  assert.deepEqual([await runUpkeep(), await sendAlarmMetric()], [silence, 0]);
});

it("a source that is not from this member's data is left alone", async () => {
  beginGeneration(3, "WRONG-VALUE");
  assert.deepEqual([await runUpkeep(), await sendAlarmMetric()], [silence, 0]);
});

it("a damaged value raises the alarm once, even if the first attempt fails", async () => {
  const record = beginGeneration(4, "WRONG-VALUE", "m1");
  cloud.put(record.source.key, "torn");
  assert.deepEqual((await runUpkeep()).events, [
    "the values that generation 4 began with are not checked yet: see upkeep's log",
  ]);
  beginGeneration(4, "WRONG-VALUE", "m1");
  assert.equal(await cluster.look("m1"), true);
  const what = "generation 4 began with 1 damaged value from the copy on m1";
  const missing =
    "the right values, which the bucket has before revision 3; `etcd-cluster runbook values-are-damaged` brings them back";
  assert.deepEqual(await runUpkeep(), {
    events: [`${what}. Missing: ${missing}`],
    keys: ['damaged value: revision 2, key "balance"'],
  });
  assert.equal(await sendAlarmMetric(), 1);
  // A new volume lacks this file.
  rmSync(onM1("var/lib/etcd/upkeep/source-check.json"));
  assert.deepEqual(await runUpkeep(), silence);
  const notices = await readPossibleDataLoss(cloud.client, "test-bucket", record);
  assert.deepEqual(
    notices.map((each) => [each.cause, each.what, each.copy, each.missing]),
    [["damagedValues", what, backup, missing]],
  );
});
