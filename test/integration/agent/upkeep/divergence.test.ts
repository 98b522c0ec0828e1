/** Tests how the agents react when etcd 3.6 refuses a transaction on only one member. */

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { describe, it, type TestContext } from "node:test";
import { BootedAgent } from "../../../support/agent/bootedAgent.ts";
import { ensureEtcdRelease, UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";
import { scaleDeadline } from "../../../support/deadline.ts";
import { until } from "../../../support/poll.ts";

const release = await ensureEtcdRelease("3.6.17");

const damageFile = "var/lib/etcd/data/etcd-cluster.damage";

/** A compacted cluster at revision 4, whose agents have done their comparison of hashes. */
async function startCluster(t: TestContext, watched: readonly string[]) {
  const cluster = new UpkeepCluster(3, 2 ** 28, {}, release);
  const agents: BootedAgent[] = [];
  t.after(async () => {
    for (const agent of agents) await agent.stop();
    await cluster.stop();
  });
  await cluster.start();
  for (const value of ["1", "2", "3"]) await cluster.etcdctl("m1", "put", "key", value);
  await cluster.etcdctl("m1", "compact", "3", "--physical");
  agents.push(...watched.map((name) => new BootedAgent(cluster, name)));
  await until("the agents have seen a healthy cluster", () =>
    agents.every((agent) => existsSync(agent.at("var/lib/etcd/data/etcd-cluster.record"))),
  );
  const sendRefused = (name: string) =>
    assert.rejects(
      cluster.transact(name, `\nput refused ${name}\nget key --rev=2\n\n\n`),
      /required revision has been compacted/,
    );
  const findDamage = () =>
    agents.map((agent) =>
      existsSync(agent.at(damageFile)) ? readFileSync(agent.at(damageFile), "utf8") : "",
    );
  const isAlarmRaised = async () => (await cluster.etcdctl("m2", "alarm", "list")) !== "";
  return { cluster, agents, sendRefused, findDamage, isAlarmRaised };
}

/** Waits until both agents have compared hashes, and one has begun its next comparison. */
async function waitForHashes(address: string): Promise<void> {
  const countHashes = async () => {
    const metrics = await (await fetch(`http://${address}:2381/metrics`)).text();
    return Number(/^grpc_server_started_total\{grpc_method="HashKV".* (\d+)$/m.exec(metrics)?.[1]);
  };
  const before = await countHashes();
  await until("hashes are compared", async () => (await countHashes()) >= before + 3, 60, 200);
}

describe("a refused transaction", { timeout: scaleDeadline(240_000), concurrency: true }, () => {
  it("stops only the member that differs, although no hash shows it", async (t) => {
    const { cluster, agents, sendRefused, findDamage, isAlarmRaised } = await startCluster(t, [
      "m1",
      "m2",
    ]);
    await sendRefused("m1");
    await until("a member is marked", () => findDamage().join("") !== "");
    const [damage = "", others] = findDamage();
    assert.match(damage, /^its keys differ from a majority's: the revisions differ at the same/);
    assert.deepEqual(damage.match(/m\d is \d+ ahead of m\d/g)?.sort(), [
      "m2 is 1 ahead of m1",
      "m3 is 1 ahead of m1",
    ]);
    assert.equal(others, "");
    assert.deepEqual(
      agents.map((agent) => agent.calls().some((call) => /stop .*etcd\.service/.test(call))),
      [true, false],
    );
    assert.equal(await isAlarmRaised(), false);
    const fields = await cluster.etcdctl("m2", "get", "key", "-w", "fields");
    assert.match(fields, /^"Revision" : 5$/m, "the agents have written nothing");
  });

  it("keeps CORRUPT raised while no majority agrees", async (t) => {
    const { cluster, sendRefused, findDamage, isAlarmRaised } = await startCluster(t, ["m1", "m2"]);
    await cluster.kill("m3");
    await cluster.serving("m1");
    await sendRefused("m1");
    await until("CORRUPT is raised", isAlarmRaised, 60, 200);
    await waitForHashes(cluster.addressOf("m1"));
    await assert.rejects(cluster.etcdctl("m2", "put", "key", "4"), /corrupt cluster/);
    assert.deepEqual(findDamage(), ["", ""]);

    cluster.startEtcd("m3");
    await until("m1 is outvoted", () => findDamage()[0] !== "");
    assert.equal(findDamage()[1], "");
  });
});
