/** Tests when real etcds are made to hash a large database, by etcd's own count of its hashes. */

import assert from "node:assert/strict";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { BootedAgent } from "../../support/agent/bootedAgent.ts";
import { createTestCa } from "../../support/agent/testCertificates.ts";
import { UpkeepCluster } from "../../support/agent/upkeepCluster.ts";
import { loadAgentAtRoot } from "../../support/agent/agentLibrary.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { eventually } from "../../support/poll.ts";
import { config } from "../../unit/agent/config.ts";
import { marker, present } from "../../unit/agent/facts.ts";
import { beforeRelease } from "../../support/repetitions.ts";

const cluster = new UpkeepCluster(3, 2 ** 28);
const names = cluster.members.map(({ name }) => name);
const agents = new Map<string, BootedAgent>();
const runFile = (name: string, file: string) => join(cluster.root(name), "run/etcd-cluster", file);

async function readMetric(name: string, metric: string) {
  const text = await (await fetch(`http://${cluster.addressOf(name)}:2381/metrics`)).text();
  return Number(new RegExp(`^${metric} (.*)$`, "m").exec(text)?.[1]);
}

const countHashes = () =>
  Promise.all(names.map((name) => readMetric(name, "etcd_mvcc_hash_rev_duration_seconds_count")));

async function bootAgent(name: string) {
  await agents.get(name)?.stop();
  for (const folder of ["bin", "dev", "run/etcd-cluster/state.json"]) {
    rmSync(join(cluster.root(name), folder), { recursive: true, force: true });
  }
  agents.set(name, new BootedAgent(cluster, name));
  await eventually(() => {
    assert.match(readFileSync(runFile(name, "state.json"), "utf8"), /"running"/);
    assert.ok(existsSync(runFile(name, "compared-etcd")));
  });
}

async function verify() {
  const seconds = String(scaleDeadline(30));
  const { exitCode, stderr } = await cluster.agent("m1", "verify", "--timeout-seconds", seconds);
  assert.equal(exitCode, 0, stderr);
  return stderr;
}

function setSharedExpiry(expiresAt: number) {
  const file = runFile("m1", "hashes.json");
  writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, "utf8")), expiresAt }));
}

describe("hashing a large database", { timeout: scaleDeadline(400_000) }, () => {
  let counts: number[] = [];
  const assertNewHashes = async (count: number) => {
    counts = counts.map((before) => before + count);
    assert.deepEqual(await countHashes(), counts);
  };

  before(async () => {
    await cluster.start();
    await Promise.all(names.map(bootAgent));
    for (let at = 0; at < 24; at += 1) await cluster.write("m1", `k${at}`, "v".repeat(2 ** 20));
    counts = await countHashes();
  });
  after(async () => {
    for (const agent of agents.values()) await agent.stop();
    await cluster.stop();
  });

  it("does not happen when an agent restarts", async () => {
    await bootAgent("m2");
    await assertNewHashes(0);
  });

  it("waits for every preload and for another agent's turn, and leaves no key", async () => {
    setSharedExpiry(0);
    const [, lease = ""] = (await cluster.etcdctl("m1", "lease", "grant", "900")).split(" ");
    await cluster.etcdctl("m1", "put", "etcd-cluster/hashing", "other", `--lease=${lease}`);
    const countLeases = () => readMetric("m1", "etcd_debugging_lease_granted_total");
    const granted = await countLeases();
    const verified = verify();
    // Each request for a preload and each attempt at the lock is granted a lease.
    await eventually(async () => {
      assert.ok((await countLeases()) >= granted + 6);
    });
    await assertNewHashes(0);
    await cluster.etcdctl("m1", "lease", "revoke", lease);
    assert.doesNotMatch(await verified, /may not be in memory/);
    await assertNewHashes(1);
    assert.equal(await cluster.etcdctl("m1", "get", "--prefix", "etcd-cluster/"), "");
  });

  it("is not repeated while its result is shared", async () => {
    setSharedExpiry(1e12);
    await verify();
    await assertNewHashes(0);
  });

  it("is repeated before CORRUPT is disarmed", async () => {
    await Promise.all(["m2", "m3"].map(async (name) => agents.get(name)?.stop()));
    await loadAgentAtRoot(cluster.root("m1")).withEtcdClient(
      cluster.addressOf("m1"),
      scaleDeadline(5000),
      async (etcd) => etcd.raiseCorrupt((await etcd.status()).id),
    );
    await eventually(async () => {
      assert.equal(await cluster.etcdctl("m1", "alarm", "list"), "");
    });
    await assertNewHashes(1);
  });

  it(
    "is prepared on the other members before etcd starts, without waiting for ever",
    beforeRelease,
    async () => {
      const { exitCode, stderr } = await cluster.agent("m2", "preload");
      assert.equal(exitCode, 0);
      assert.deepEqual(stderr.match(/^the database .*/gm), [
        "the database of m3 may not be in memory: its agent has not confirmed that within 11 s",
      ]);
    },
  );

  it(
    "moves the leadership away from a member that may have to read from disk",
    beforeRelease,
    async () => {
      await agents.get("m1")?.stop();
      setSharedExpiry(0);
      const leader = await cluster.leader();
      await verify();
      assert.notEqual(await cluster.leader(), leader);
      await assertNewHashes(1);
    },
  );

  it("an agent whose certificate etcd refuses still learns whether there is a quorum", async () => {
    await agents.get("m1")?.stop();
    const { certificate, key } = await (await createTestCa("stranger")).sign("agent", []);
    writeFileSync(join(cluster.root("m1"), "etc/etcd/pki/agent.crt"), certificate);
    writeFileSync(join(cluster.root("m1"), "etc/etcd/pki/agent.key"), key);
    const observer = new (loadAgentAtRoot(cluster.root("m1")).EtcdObserver)();
    const observe = async () => {
      const { facts, status } = await observer.observe({
        config: config({ address: cluster.addressOf("m1") }),
        record: present({ roster: [...cluster.members] }),
        disk: { kind: "data", marker: marker() },
        service: { state: "active" },
        running: true,
      } as never);
      return [status, facts.quorum];
    };
    assert.deepEqual(await observe(), [undefined, true]);
    for (const name of ["m2", "m3"]) await cluster.kill(name);
    assert.deepEqual(await observe(), [undefined, false]);
  });
});
