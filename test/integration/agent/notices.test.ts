/**
 * Tests how the leader's agent reacts when AWS reclaims its machine, and that members stop one at a
 * time.
 */

import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it, type TestContext } from "node:test";
import { execa } from "execa";
import { loadAgentAtRoot } from "../../support/agent/agentLibrary.ts";
import { BootedAgent } from "../../support/agent/bootedAgent.ts";
import { UpkeepCluster } from "../../support/agent/upkeepCluster.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { allocateAddress } from "../../support/etcd/addresses.ts";
import { eventually } from "../../support/poll.ts";
import "../../support/inheritedEnvironment.ts";

const cluster = new UpkeepCluster(3, 2 ** 28);

describe("the end of a machine", { timeout: scaleDeadline(600_000) }, () => {
  let agent: BootedAgent | undefined;
  before(() => cluster.start());
  after(async () => {
    await agent?.stop();
    await cluster.stop();
  });

  const exclusively = (member: string) => loadAgentAtRoot(cluster.root(member)).withUpdateLock;

  it("is handled by one member at a time, and a member that leaves keeps its turn", async () => {
    const [one, other] = [exclusively("m1"), exclusively("m2")];
    const [m1, m2] = cluster.members.map(({ name, address }) => ({ member: name, address }));
    assert.ok(m1 && m2);
    const done = (kind: string) => () => Promise.resolve({ kind });
    const refused = { kind: "wait", needs: "its turn: m1 is being changed", others: true };
    const inside = await one(m1, async () => {
      assert.deepEqual(await other(m2, done("done")), refused);
      return { kind: "done" };
    });
    assert.deepEqual(inside, { kind: "done" });
    assert.deepEqual(await other(m2, done("done")), { kind: "done" });
    assert.deepEqual(await one(m1, done("leaves")), { kind: "leaves" });
    assert.deepEqual(await other(m2, done("done")), refused);
    await loadAgentAtRoot(cluster.root("m1")).takeLockForNextMachine(m1);
    assert.deepEqual(await other(m2, done("done")), refused);
    assert.deepEqual(await one(m1, done("done"), { inherits: true }), { kind: "done" });
    assert.deepEqual(await other(m2, done("done")), { kind: "done" });
  });

  const lockAsM2 = () => {
    const [rooted, address] = [loadAgentAtRoot(cluster.root("m2")), cluster.addressOf("m2")];
    return {
      ...rooted,
      m2: { member: "m2", address },
      /** How earlier releases take the lock; returns its holder. */
      claim: (name: string) =>
        rooted.withEtcdClient(address, 9000, (etcd) => etcd.claim("etcd-cluster/turn", name, 45)),
    };
  };

  it("lets no second job in one member's name enter, or free the lock", async () => {
    const { withUpdateLock, releaseInheritedLock, m2, claim } = lockAsM2();
    const first = await withUpdateLock(m2, async (renewLock) => {
      for (const inherits of [false, true])
        await withUpdateLock(m2, () => assert.fail("it entered"), { inherits });
      await releaseInheritedLock(m2);
      assert.equal(await claim("m3"), "m2");
      await renewLock();
      return { kind: "done" };
    });
    assert.equal(first.kind, "done");
    assert.equal(await cluster.etcdctl("m1", "get", "--prefix", "etcd-cluster/turn"), "");
  });

  it("leaves the lock to an older agent's job, until the next machine frees it", async () => {
    const { withUpdateLock, releaseInheritedLock, m2, claim } = lockAsM2();
    await withUpdateLock(m2, async (renewLock) => {
      await claim("m2");
      await assert.rejects(renewLock(), /m2 is being changed/);
      return { kind: "done" };
    });
    await withUpdateLock(m2, () => assert.fail("it entered"));
    await releaseInheritedLock(m2);
    assert.equal(await cluster.etcdctl("m1", "get", "--prefix", "etcd-cluster/turn"), "");
  });

  it("ignores a client's permanent key in place of the agents' lock, and reports one with a lease", async () => {
    const [m1] = cluster.members.map(({ name, address }) => ({ member: name, address }));
    assert.ok(m1);
    const ask = () => exclusively("m1")(m1, () => Promise.resolve({ kind: "done" }));
    await cluster.etcdctl("m1", "put", "etcd-cluster/turn", "m7");
    assert.deepEqual(await ask(), { kind: "done" }, "nothing that stays for ever is a turn");
    const [, lease = ""] = (await cluster.etcdctl("m1", "lease", "grant", "600")).split(" ");
    await cluster.etcdctl("m1", "put", "etcd-cluster/turn", "mine", `--lease=${lease}`);
    assert.match(
      JSON.stringify(await ask()),
      /the key etcd-cluster\/turn, the agents' lock, was written by another client/,
    );
    await cluster.etcdctl("m1", "lease", "revoke", lease);
  });

  it("is postponed while etcd cannot say which member's turn it is", async () => {
    const nowhere = { member: "m2", address: allocateAddress() };
    const outcome = await exclusively("m2")(nowhere, () => assert.fail("it acted"));
    assert.ok("needs" in outcome);
    assert.match(outcome.needs, /^its turn: cannot read from etcd which member is being changed/);
  });

  /**
   * The leader's machine before a change. Its etcd runs, and `systemctl` only records its calls.
   * Another member is back after the test.
   */
  async function beforeChange(t: TestContext) {
    const leader = await cluster.leader();
    const other = leader === "m2" ? "m3" : "m2";
    const at = (path: string): string => join(cluster.root(leader), path);
    const approved = readFileSync(at("etc/etcd-cluster/approved"), "utf8");
    writeFileSync(at("etc/etcd-cluster/applied"), approved);
    const systemctl = `#!/bin/sh\necho "$*" >> "$0.calls"\n[ "$1" != show ] || printf "ActiveState=active\\nMainPID=${cluster.pidOf(leader)}\\n"\n`;
    writeFileSync(at("systemctl"), systemctl, { mode: 0o755 });
    writeFileSync(at("systemctl.calls"), "");
    const PATH = `${at("")}:${process.env["PATH"] ?? ""}`;
    t.mock.property(process, "env", { ...process.env, ...cluster.environment(leader), PATH });
    const rollout = loadAgentAtRoot(at(""));
    const machine = await rollout.loadMachineIdentity();
    const desired = await rollout.loadDesiredState(machine, approved.trim());
    const { node, agent, etcd } = desired.config.artifacts;
    cluster.cloud.put(`config/${leader}/${desired.sha256}.json`, JSON.stringify(desired.config));
    for (const { sha256 } of [node, agent, etcd]) cluster.cloud.put(`artifacts/${sha256}`, "tar");
    const stored = (path: string): string => at(`opt/etcd-cluster/store/${path}`);
    rmSync(stored(""), { recursive: true, force: true });
    for (const each of [`${node.sha256}/bin`, agent.sha256])
      mkdirSync(stored(each), { recursive: true });
    symlinkSync(process.execPath, stored(`${node.sha256}/bin/node`));
    symlinkSync(at("opt/etcd-cluster/etcd/current"), stored(etcd.sha256));
    t.after(async () => {
      cluster.cloud.stored = undefined;
      await cluster.kill(other);
      cluster.startEtcd(other);
      await cluster.serving(other);
    });
    const calledOff = (outcome: unknown): void => {
      assert.match(JSON.stringify(outcome), new RegExp(`^{"kind":"wait","needs":"[^"]*${other}`));
      assert.equal(readFileSync(at("etc/etcd-cluster/approved"), "utf8"), approved);
      assert.equal(existsSync(at("run/etcd-cluster/leave")), false);
    };
    const calls = (): string => readFileSync(at("systemctl.calls"), "utf8");
    return { rollout, machine, desired, other, calledOff, calls };
  }

  it("is called off when another member dies during the backup before an upgrade", async (t) => {
    const { rollout, machine, desired, other, calledOff } = await beforeChange(t);
    const { config } = desired;
    const { etcd } = config.artifacts;
    etcd.version = etcd.version.replace(/\d+$/, "99");
    let killed: Promise<void> | undefined;
    cluster.cloud.stored = (key) => {
      if (key.startsWith("backups/")) killed ??= cluster.kill(other);
    };
    const outcome = await rollout.convergeMember(
      machine,
      { config, sha256: "3".repeat(64) },
      "converge",
    );
    assert.ok(killed, `no backup was taken: ${JSON.stringify(outcome)}`);
    calledOff(outcome);
  });

  it("is called off when another member dies while this one leaves the balancer", async (t) => {
    const { rollout, machine, desired, other, calledOff, calls } = await beforeChange(t);
    const [outcome] = await Promise.all([
      rollout.convergeMember(machine, desired, "replace"),
      eventually(() => {
        assert.match(calls(), /^restart etcd-leaving/m);
        return cluster.kill(other);
      }),
    ]);
    calledOff(outcome);
    assert.match(calls(), /^stop etcd-leaving.service\n$/m, "it is a target again");
  });

  it("goes on with the leader's restart after its SSH connection has closed", async (t) => {
    const { machine, calls } = await beforeChange(t);
    const restart = execa(process.execPath, [cluster.agentProgram, "restart"], { reject: false });
    await eventually(() => {
      assert.match(calls(), /^restart etcd-leaving/m);
    });
    restart.stdout.destroy();
    restart.stderr.destroy();
    await restart;
    assert.deepEqual(calls().match(/^(restart|stop) .*/gm), [
      "restart etcd-leaving.service",
      "restart etcd.service",
      "stop etcd-leaving.service",
    ]);
    assert.notEqual(await cluster.leader(), machine.member);
    assert.equal(await cluster.etcdctl(machine.member, "get", "--prefix", "etcd-cluster/turn"), "");
  });

  it("is refused if an artifact has expired, although this machine has a copy", async (t) => {
    const { rollout, machine, desired, calls } = await beforeChange(t);
    const key = `artifacts/${desired.config.artifacts.etcd.sha256}`;
    cluster.cloud.objects.delete(key);
    await assert.rejects(
      rollout.convergeMember(machine, desired, "replace"),
      RegExp(`keeps its machine, because no other could launch: the bucket lacks ${key}, which`),
    );
    assert.doesNotMatch(calls(), /^(restart|mask) /m);
    assert.equal(await cluster.etcdctl(machine.member, "get", "--prefix", "etcd-cluster/turn"), "");
  });

  it("announced to a spot machine: leadership goes at once, etcd stops shortly before", async () => {
    const leader = await cluster.leader();
    const { metadata } = cluster.cloud;
    const takenBackIn = (seconds: number): void => {
      const time = new Date(Date.now() + seconds * 1000).toISOString();
      metadata.set("spot/instance-action", JSON.stringify({ action: "terminate", time }));
    };
    metadata.set("instance-life-cycle", "spot");
    agent = new BootedAgent(cluster, leader);
    const state = agent.at("run/etcd-cluster/state.json");
    await eventually(() => {
      assert.match(readFileSync(state, "utf8"), /"running"/);
      return Promise.resolve();
    });
    assert.equal(await cluster.leader(), leader);
    takenBackIn(600);
    await eventually(async () => {
      assert.notEqual(await cluster.leader(), leader);
    });
    const leave = agent.at("run/etcd-cluster/leave");
    assert.equal(existsSync(leave), false, "it serves until shortly before the end");
    assert.match(readFileSync(agent.at("run/etcd-cluster/notice"), "utf8"), /reclaims this spot/);
    takenBackIn(15);
    await eventually(() => {
      assert.match(readFileSync(leave, "utf8"), /reclaims this spot instance/);
      const done = ["systemctl restart etcd-leaving.service", "systemctl stop etcd.service"];
      assert.deepEqual(
        agent?.calls().filter((call) => done.includes(call)),
        done,
        "the balancer sends its clients elsewhere first",
      );
      return Promise.resolve();
    });
  });
});
