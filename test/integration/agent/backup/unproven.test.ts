/** Tests a backup whose check finds damage or cannot finish, and who hashes for a leader's backup. */

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, readlinkSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, it } from "node:test";
import { UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";

const cluster = new UpkeepCluster(3, 2 ** 28);
const { cloud } = cluster;
await cluster.start();
after(() => cluster.stop());
const leader = await cluster.leader();

const folder = join(cluster.root(leader), "opt/etcd-cluster/etcd/current");
const programs = readlinkSync(folder);
rmSync(folder);
mkdirSync(folder);
for (const name of ["etcd", "etcdctl"]) symlinkSync(join(programs, name), join(folder, name));

function runBeforeCheck(line: string): void {
  const script = `#!/bin/sh\nif [ "$2" = status ]; then ${line}; fi\nexec ${programs}/etcdutl "$@"\n`;
  writeFileSync(join(folder, "etcdutl"), script, { mode: 0o755 });
}

/** Writes first, because two backups of the same data in the same second are one object. */
async function backUp() {
  await cluster.etcdctl(leader, "put", "key", "value");
  return cluster.agent(leader, "backup", "--reason", "planned");
}

async function readDrillOk() {
  assert.equal(await cluster.look(leader), false);
  return cloud.calls.at(-1)?.MetricData.find(({ MetricName }) => MetricName === "drillOk")?.Value;
}

it("a check that finds damage fails the backup", async () => {
  runBeforeCheck("echo 'integrity check failed' >&2; exit 1");
  assert.match((await backUp()).stderr, /the snapshot is damaged: integrity check failed/);
  assert.deepEqual(cloud.backups(), []);
});

it("a backup outside of upkeep's unit dies before etcd too", async () => {
  runBeforeCheck('echo "score $(cat /proc/self/oom_score_adj)." >&2; exit 1');
  assert.match((await backUp()).stderr, /score 500\./);
});

it("a check that is killed leaves an unproven backup, with an alarm until the next", async () => {
  runBeforeCheck("kill -9 $$");
  await cluster.upkeep(leader);
  assert.equal(cloud.backups().length, 1);
  assert.equal(await readDrillOk(), 0);
  assert.match((await cluster.agent(leader, "status")).stdout, /is uploaded, but unproven/);
  const planned = await backUp();
  assert.deepEqual([planned.exitCode, cloud.backups().length], [1, 2]);
  assert.equal(await readDrillOk(), 0);
  runBeforeCheck(":");
  assert.equal((await backUp()).exitCode, 0);
  assert.equal(await readDrillOk(), undefined);
});

it("no unproven backup is forgotten, however many follow", async () => {
  const file = join(cluster.root(leader), "var/lib/etcd/upkeep/unproven.json");
  const keys = Array.from({ length: 1500 }, (_, at) => `earlier-${at}`);
  writeFileSync(file, JSON.stringify(keys.map((key) => ({ key, reason: "killed" }))));
  runBeforeCheck("kill -9 $$");
  await backUp();
  runBeforeCheck(":");
  assert.deepEqual(
    (JSON.parse(readFileSync(file, "utf8")) as { key: string }[]).map(({ key }) => key),
    [...keys, cloud.backups().at(-1)],
  );
});

it("the leader never hashes, and a follower that is down blocks no backup", async () => {
  const readNewestHash = () => cloud.objectMetadata.get(cloud.backups().at(-1) ?? "")?.["hash"];
  assert.match(readNewestHash() ?? "", /^\d+$/);
  await cluster.kill(leader === "m1" ? "m2" : "m1");
  assert.equal((await backUp()).exitCode, 0);
  assert.match(readNewestHash() ?? "", /^\d+$/);
  const metrics = await (await fetch(`http://${cluster.addressOf(leader)}:2381/metrics`)).text();
  assert.match(metrics, /^etcd_mvcc_hash_rev_duration_seconds_count 0$/m);
});
