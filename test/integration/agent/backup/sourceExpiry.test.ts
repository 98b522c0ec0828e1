/** Tests, with the delivered agent, when a generation's source expires, and what follows from it. */

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { fakeMountedVolume, installStubs } from "../../../support/agent/agentMachine.ts";
import { UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";

async function startCluster(context: TestContext) {
  const cluster = new UpkeepCluster(1, 2 ** 28, { keepDays: 2 });
  await cluster.start();
  context.after(() => cluster.stop());
  return cluster;
}

test("sources are tagged keepDays after the upgrade, if a proven backup is a day newer", async (context) => {
  const cluster = await startCluster(context);
  const { cloud } = cluster;
  const [old, recent] = [25, 23].map((hours) => {
    const key = `control/sources/${String(hours).repeat(32)}`;
    cloud.put(key, "data");
    cloud.modifiedAt.set(key, new Date(Date.now() - hours * 3_600_000));
    return key;
  });
  const listTaggedAt = async (hours: number) => {
    cluster.clockAheadHours = hours;
    cluster.forget("m1");
    assert.deepEqual((await cluster.upkeep("m1")).problems, {});
    return [old, recent].filter((key = "") => cloud.tags.has(key));
  };
  assert.deepEqual(await listTaggedAt(0), []);
  assert.deepEqual(await listTaggedAt(47), []);
  // The member's clock is days ahead of S3's, and must not make the recent source look old.
  assert.deepEqual(await listTaggedAt(49), [old]);
});

test("no generation begins with a source that was prepared long ago", async (context) => {
  const cluster = await startCluster(context);
  context.after(installStubs(cluster.root("m1")));
  fakeMountedVolume(cluster.root("m1"), "vol-00000001");
  await cluster.agent("m1", "backup", "--reason", "asked");
  const [copy = ""] = cluster.cloud.backups();
  const prepared = await cluster.agent("m1", "prepare", "--copy", copy);
  assert.notEqual(prepared.stdout, "", prepared.stderr);
  const { source } = JSON.parse(prepared.stdout) as { source: { sha256: string } };
  const switchAt = async (hours: number) => {
    cluster.clockAheadHours = hours;
    const options = ["--token", cluster.clusterUid, "--timeout-seconds", "1"];
    return (await cluster.agent("m1", "switch", "--source", source.sha256, ...options)).stderr;
  };
  assert.match(await switchAt(11), /no longer connected/);
  assert.match(await switchAt(13), /prepared over 12 hours ago, .*: run the restore again/);
});

test("a restore of an earlier source gets an object of its own, because that one may be tagged", async (context) => {
  const cluster = await startCluster(context);
  const { cloud } = cluster;
  context.after(installStubs(cluster.root("m1")));
  fakeMountedVolume(cluster.root("m1"), "vol-00000001");
  const prepare = async (copy = "") => {
    const { stdout, stderr } = await cluster.agent("m1", "prepare", "--copy", copy);
    assert.notEqual(stdout, "", stderr);
    return (JSON.parse(stdout) as { source: { key: string; sha256: string } }).source;
  };
  await cluster.agent("m1", "backup", "--reason", "asked");
  const earlier = await prepare(cloud.backups()[0]);
  const earlierSources = [{ ...earlier, rank: { generation: 1, term: 1, index: 1 } }];
  const record = JSON.parse(String(cloud.objects.get("control/cluster.json"))) as object;
  cloud.put("control/cluster.json", JSON.stringify({ ...record, earlierSources }));
  const again = await prepare(earlier.key);
  assert.notEqual(again.key, earlier.key);
  assert.deepEqual(cloud.objects.get(again.key), cloud.objects.get(earlier.key));
});
