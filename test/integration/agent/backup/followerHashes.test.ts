/** Tests the hashes of a follower whose keys are wrong, or whose database may be uncached. */

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, readlinkSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, it } from "node:test";
import {
  drillResultSchema,
  hasDrillPassed,
} from "../../../../scripts/agent/decisions/backup/drill.ts";
import { UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";
import { beforeRelease } from "../../../support/repetitions.ts";

const cluster = new UpkeepCluster(3, 2 ** 28);
const { cloud } = cluster;
await cluster.start();
after(() => cluster.stop());
const leader = await cluster.leader();
const [wrong = "", right = ""] = ["m1", "m2", "m3"].filter((name) => name !== leader);

async function backUp(member: string): Promise<string> {
  const { exitCode, stdout, stderr } = await cluster.agent(member, "backup", "--reason", "planned");
  assert.equal(exitCode, 0, stderr);
  return (JSON.parse(stdout) as { key: string }).key;
}

async function drill(member: string) {
  cluster.forget(member);
  await cluster.upkeep(member);
  return drillResultSchema.parse(cluster.remembered(member).drilled);
}

async function countHashes(member: string): Promise<number> {
  const metrics = await (await fetch(`http://${cluster.addressOf(member)}:2381/metrics`)).text();
  return Number(/^etcd_mvcc_hash_rev_duration_seconds_count (\d+)$/m.exec(metrics)?.[1]);
}

it("a diverged follower's drill blames its own data, and not the majority's backup", async () => {
  await cluster.etcdctl(leader, "put", "key", "the-right-value");
  const good = await backUp(leader);
  await cluster.kill(wrong);
  const database = join(cluster.root(wrong), "var/lib/etcd/data/member/snap/db");
  const flipped = readFileSync(database, "latin1").replaceAll("the-right-value", "the-wrong-value");
  writeFileSync(database, flipped, "latin1");
  cluster.startEtcd(wrong);
  await cluster.serving(wrong);
  assert.match(await cluster.etcdctl(wrong, "get", "key"), /the-wrong-value/);
  const result = await drill(wrong);
  assert.deepEqual(
    [result.proven, result.corrupt.map(({ key }) => key), hasDrillPassed(result)],
    [good, [`the data of ${wrong}`], false],
  );
  assert.equal(await countHashes(leader), 0);
  const asked = await cluster.etcdctl(leader, "get", "--prefix", "etcd-cluster/compare/");
  assert.equal(asked.match(/^requested$/gm)?.length, 3);
});

it("a diverged follower is no majority for its own backup", async () => {
  await cluster.etcdctl(leader, "put", "later", "value");
  // Without its etcdutl's restore, the follower cannot compare its snapshot, and uploads it.
  const folder = join(cluster.root(wrong), "opt/etcd-cluster/etcd/current");
  const programs = readlinkSync(folder);
  rmSync(folder);
  mkdirSync(folder);
  symlinkSync(join(programs, "etcdctl"), join(folder, "etcdctl"));
  const script = `#!/bin/sh\n[ "$2" != restore ] || kill -9 $$\nexec ${programs}/etcdutl "$@"\n`;
  writeFileSync(join(folder, "etcdutl"), script, { mode: 0o755 });
  const bad = await backUp(wrong);
  const result = await drill(right);
  assert.deepEqual(
    result.corrupt.map(({ key }) => key),
    [bad],
  );
});

it(
  "a follower's backup goes without a hash if its database may be uncached",
  beforeRelease,
  async () => {
    // No agent runs beside these members, so none confirms a preload.
    for (let at = 0; at < 21; at += 1) await cluster.write(leader, "large", "x".repeat(2 ** 20));
    const countAllHashes = () => Promise.all([leader, wrong, right].map(countHashes));
    const before = await countAllHashes();
    const key = await backUp(right);
    assert.deepEqual(await countAllHashes(), before);
    assert.equal(cloud.objectMetadata.get(key)?.["hash"], undefined);
  },
);
