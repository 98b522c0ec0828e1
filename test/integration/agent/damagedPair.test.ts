/** Tests that two of five real etcds join again after they lose their data at the same time. */

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { renderEtcdEnvironment } from "../../../scripts/agent/adapters/machine/etcdEnvironment.ts";
import { loadAgentAtRoot } from "../../support/agent/agentLibrary.ts";
import { buildRollCallRecord } from "../../support/agent/agentMachine.ts";
import { UpkeepCluster } from "../../support/agent/upkeepCluster.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { eventually } from "../../support/poll.ts";
import { config } from "../../unit/agent/config.ts";

const cluster = new UpkeepCluster(5, 2 ** 28);
const roster = cluster.members;
const record = buildRollCallRecord({ initial: [], roster: [...roster] });
const configOf = (member: string) => config({ member, address: cluster.addressOf(member) });

/** Whether a member may give up what it has. */
async function mayGiveUp(member: string): Promise<boolean> {
  const agent = loadAgentAtRoot(cluster.root(member));
  const tls = await agent.readAgentTls();
  const others = roster.filter(({ name }) => name !== member).map(({ address }) => address);
  const [list = assert.fail("no quorum")] = await agent.queryPeerMemberLists(others, tls);
  return (await agent.comparePeerKeys(member, roster, list, tls)).othersAgree;
}

/** What an agent does on an empty volume, until the member has its vote. */
async function comeBack(member: string): Promise<void> {
  const agent = loadAgentAtRoot(cluster.root(member));
  const [tls, config] = [await agent.readAgentTls(), configOf(member)];
  for (;;) {
    rmSync(join(cluster.root(member), "var/lib/etcd/data"), { recursive: true, force: true });
    const among = await eventually(() => agent.reAddAsLearner(config, roster, tls));
    const text = renderEtcdEnvironment(config, record, { among });
    cluster.startEtcd(member, /^ETCD_INITIAL_CLUSTER=(.*)$/m.exec(text)?.[1] ?? "");
    const id = among.find(({ isLearner }) => isLearner)?.id ?? "";
    const voted = await eventually(async () => {
      const refusal = await agent.promoteLearner(config, roster, tls, id);
      if (refusal !== undefined && !cluster.hasEnded(member)) throw new Error(refusal);
      return refusal === undefined;
    });
    if (voted) return;
  }
}

describe(
  "two of five members that lose their data at once",
  { timeout: scaleDeadline(300_000) },
  () => {
    before(() => cluster.start());
    after(() => cluster.stop());

    it("set it aside while a quorum of the others agrees", async () => {
      await cluster.write("m1", "a", "1");
      for (const name of ["m4", "m5"]) await cluster.kill(name);
      for (const name of ["m1", "m2", "m3"]) await cluster.serving(name);
      assert.deepEqual(await Promise.all(["m4", "m5"].map(mayGiveUp)), [true, true]);
    });

    it("come back one after the other, although etcd no longer lists either", async () => {
      const list = await cluster.etcdctl("m1", "member", "list");
      for (const [, id = ""] of list.matchAll(/^(\w+), started, m[45],/gm)) {
        await cluster.etcdctl("m1", "member", "remove", id);
      }
      await Promise.all(
        ["m4", "m5"].map(async (name) => {
          await comeBack(name);
          await cluster.serving(name);
          assert.match(await cluster.etcdctl(name, "get", "a"), /1/);
        }),
      );
    });
  },
);
