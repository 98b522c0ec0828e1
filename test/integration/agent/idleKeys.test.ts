/** Tests the comparison of keys in an idle cluster, which is compacted up to its last write. */

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { withEtcdClient } from "../../../scripts/agent/adapters/etcd/client.ts";
import { loadAgentAtRoot } from "../../support/agent/agentLibrary.ts";
import { UpkeepCluster } from "../../support/agent/upkeepCluster.ts";
import { scaleDeadline } from "../../support/deadline.ts";

const cluster = new UpkeepCluster(3, 2 ** 28);
const agent = loadAgentAtRoot(cluster.root("m1"));

/** The names of the members that equal the majority, and of those that differ from it. */
async function compare() {
  const read = (file: string) => readFileSync(join(cluster.root("m1"), "etc/etcd/pki", file));
  const tls = { ca: read("client-ca.crt"), certificate: read("agent.crt"), key: read("agent.key") };
  const address = cluster.members[0]?.address ?? "";
  const list = await withEtcdClient(
    address,
    scaleDeadline(10_000),
    (etcd) => etcd.memberList(),
    tls,
  );
  const { alike, different } = await agent.compareVoterKeys(cluster.members, list, tls);
  const findNames = (ids: readonly string[]) =>
    list.members.flatMap(({ id, name }) => (ids.includes(id) ? name : [])).sort();
  return { alike: findNames(alike), different: findNames(different) };
}

/** Restarts m2, which so forgets the hash that etcd has cached at the compaction. */
async function restart(value: string) {
  await cluster.kill("m2");
  const file = join(cluster.root("m2"), "var/lib/etcd/data/member/snap/db");
  const bytes = readFileSync(file, "latin1");
  assert.ok(bytes.includes("RIGHT-VALUE"));
  writeFileSync(file, bytes.replaceAll("RIGHT-VALUE", value), "latin1");
  // etcd's own check, as on a machine.
  cluster.startEtcd("m2", undefined, "--feature-gates=InitialCorruptCheck=true");
  await cluster.serving("m2");
  assert.equal(await cluster.etcdctl("m2", "get", "balance", "--print-value-only"), value);
}

describe("an idle cluster after a compaction", { timeout: scaleDeadline(240_000) }, () => {
  before(async () => {
    await cluster.start();
    await cluster.etcdctl("m1", "put", "balance", "RIGHT-VALUE");
    await cluster.etcdctl("m1", "put", "last", "write");
    await cluster.etcdctl("m1", "del", "last");
    await cluster.etcdctl("m2", "compact", "4", "--physical");
  });
  after(() => cluster.stop());

  it("finds that a restarted member has the right keys", async () => {
    await restart("RIGHT-VALUE");
    assert.deepEqual(await compare(), { alike: ["m1", "m2", "m3"], different: [] });
  });

  it("finds that a restarted member has a wrong value", async () => {
    await restart("WRONG-VALUE");
    assert.deepEqual(await compare(), { alike: ["m1", "m3"], different: ["m2"] });
  });

  it("finds nothing while a member is compacting and no key is left", async () => {
    await cluster.kill("m2");
    const slowly = ["--compaction-batch-limit=1", "--compaction-sleep-interval=1h"];
    cluster.startEtcd("m2", undefined, ...slowly);
    await cluster.serving("m2");
    for (const value of ["1", "2", "3"]) await cluster.etcdctl("m1", "put", "balance", value);
    await cluster.etcdctl("m1", "del", "balance");
    for (const name of ["m1", "m2", "m3"]) await cluster.serving(name);
    await cluster.etcdctl("m1", "compact", "8", "--physical");
    assert.deepEqual(await compare(), { alike: [], different: [] });
    await cluster.etcdctl("m1", "put", "balance", "4");
    for (const name of ["m1", "m2", "m3"]) await cluster.serving(name);
    assert.deepEqual(await compare(), { alike: ["m1", "m2", "m3"], different: [] });
  });
});
