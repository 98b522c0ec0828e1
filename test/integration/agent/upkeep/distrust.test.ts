/** Tests how the leader's agent reacts to interference from a client or a compromised member. */

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { Etcd3 } from "etcd3";
import { BootedAgent } from "../../../support/agent/bootedAgent.ts";
import { UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";
import { scaleDeadline } from "../../../support/deadline.ts";
import { eventually } from "../../../support/poll.ts";

const cluster = new UpkeepCluster(3, 2 ** 28);

/** Raises CORRUPT in the name of each member, as any client may. */
async function raiseCorrupt(): Promise<void> {
  const pki = (file: string): Buffer =>
    readFileSync(join(cluster.root("m1"), "etc/etcd/pki", file));
  const client = new Etcd3({
    hosts: `https://${cluster.members[0]?.address ?? ""}:2379`,
    credentials: {
      rootCertificate: pki("client-ca.crt"),
      privateKey: pki("agent.key"),
      certChain: pki("agent.crt"),
    },
  });
  try {
    const { members } = await client.cluster.memberList({});
    for (const { ID } of members) {
      await client.maintenance.alarm({ action: "Activate", memberID: ID, alarm: "Corrupt" });
    }
  } finally {
    client.close();
  }
}

describe("wrong claims about the cluster", { timeout: scaleDeadline(240_000) }, () => {
  let agent: BootedAgent | undefined;
  before(async () => {
    await cluster.start();
    await cluster.etcdctl("m1", "put", "key", "value");
    agent = new BootedAgent(cluster, await cluster.leader());
  });
  after(async () => {
    await agent?.stop();
    await cluster.stop();
  });

  it("a CORRUPT alarm although all members hold the same keys: it is disarmed, and no data is treated as damaged", async () => {
    await eventually(() => {
      assert.ok(existsSync(agent?.at("var/lib/etcd/data/etcd-cluster.record") ?? ""));
      return Promise.resolve();
    });
    await raiseCorrupt();
    await eventually(async () => {
      assert.equal(await cluster.etcdctl("m1", "alarm", "list"), "");
    });
    assert.equal(await cluster.etcdctl("m1", "put", "key", "again"), "OK");
    assert.equal(existsSync(agent?.at("var/lib/etcd/data/etcd-cluster.damage") ?? ""), false);
  });

  it("a cluster record of another generation: it is corrected", async () => {
    cluster.writeRecord({ generation: 2, epoch: 5, joined: [], formed: false });
    await eventually(() => {
      const text = cluster.cloud.objects.get("control/cluster.json")?.toString() ?? "";
      const { generation, epoch, joined } = JSON.parse(text) as Record<string, unknown>;
      assert.deepEqual(
        { generation, epoch, joined },
        { generation: 1, epoch: 6, joined: ["m1", "m2", "m3"] },
      );
      return Promise.resolve();
    });
    assert.equal(existsSync(agent?.at("var/lib/etcd/data/member/wal") ?? ""), true);
  });
});
