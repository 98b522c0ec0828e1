/** Tests that etcd's validators reject falsified histories and lost writes. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { HistoryJudge } from "../../e2e/faults/harness/historyJudge.ts";
import { commitAllWalEntries } from "../../support/agent/committedWal.ts";
import { UpkeepCluster } from "../../support/agent/upkeepCluster.ts";

/**
 * A cluster, its leader, and clients of these members, or of the leader, under the judge for some
 * seconds.
 */
async function judged(context: TestContext, members?: readonly string[]) {
  const cluster = new UpkeepCluster(3, 2 ** 28);
  context.after(() => cluster.stop());
  await cluster.start();
  const leader = await cluster.leader();
  const pki = join(cluster.root("m1"), "etc/etcd/pki");
  const read = (file: string): string => readFileSync(join(pki, file), "utf8");
  const tls = { ca: read("client-ca.crt"), certificate: read("agent.crt"), key: read("agent.key") };
  const addresses = cluster.members
    .filter(({ name }) => (members ?? [leader]).includes(name))
    .map(({ address }) => address);
  const judge = await HistoryJudge.start(addresses, tls);
  context.after(() => judge.end());
  await sleep(5000);
  return { cluster, judge, leader };
}

describe("etcd's own validators", { timeout: 600_000, concurrency: true }, () => {
  it("find nothing wrong while the leader is killed, and one falsified answer", async (context) => {
    const { cluster, judge, leader } = await judged(context, ["m1", "m2", "m3"]);
    await cluster.kill(leader);
    await sleep(3000);
    cluster.startEtcd(leader);
    await cluster.serving(leader);
    await sleep(2000);
    const verdict = await judge.verdict();
    assert.equal(verdict.verdict, "ok", JSON.stringify(verdict));
    assert.ok(verdict.acknowledged_writes > 100, JSON.stringify(verdict));
    for (const what of ["write", "read", "event"] as const) {
      assert.equal((await judge.falsified(what)).verdict, "violation", what);
    }
  });

  // etcd writes its commit index late, so about every second crash leaves an acknowledged write
  // beyond it.
  for (const [raises, expected] of [
    [true, "ok"],
    [false, "violation"],
  ] as const) {
    const how = raises ? "with" : "without";
    it(`the leader alone, recovered twelve times ${how} raising its commit index: ${expected}`, async (context) => {
      const { cluster, judge, leader } = await judged(context);
      for (let crash = 0; crash < 12; crash += 1) {
        await Promise.all(cluster.members.map(({ name }) => cluster.kill(name)));
        if (raises) await commitAllWalEntries(join(cluster.root(leader), "var/lib/etcd/data"));
        cluster.startEtcd(leader, undefined, "--force-new-cluster");
        await cluster.serving(leader);
        await sleep(1500);
      }
      const verdict = await judge.verdict();
      assert.equal(verdict.verdict, expected, JSON.stringify(verdict));
    });
  }
});
