/** Tests that etcd's validators reject falsified histories and lost writes. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it, type TestContext } from "node:test";
import { HistoryJudge } from "../../e2e/faults/harness/historyJudge.ts";
import { commitAllWalEntries } from "../../support/agent/committedWal.ts";
import { UpkeepCluster } from "../../support/agent/upkeepCluster.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { eventually, until } from "../../support/poll.ts";
import { beforeRelease } from "../../support/repetitions.ts";

/** Waits until the judge's clients have made so many more revisions. */
async function awaitWrites(cluster: UpkeepCluster, name: string, count: number): Promise<void> {
  const readRevision = async (): Promise<number> => {
    const answer = await eventually(() => cluster.etcdctl(name, "get", "x", "-w", "json"));
    return (JSON.parse(answer) as { header: { revision: number } }).header.revision;
  };
  const goal = (await readRevision()) + count;
  await until(
    `${name} is at revision ${goal}`,
    async () => (await readRevision()) >= goal,
    60,
    500,
  );
}

/** A cluster, its leader, and the judge, whose clients write to these members or to the leader. */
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
  await awaitWrites(cluster, leader, 150);
  return { cluster, judge, leader };
}

const options = { timeout: scaleDeadline(600_000), concurrency: true, ...beforeRelease };

describe("etcd's own validators", options, () => {
  it("find nothing wrong while the leader is killed, and one falsified answer", async (context) => {
    const { cluster, judge, leader } = await judged(context, ["m1", "m2", "m3"]);
    await cluster.kill(leader);
    await awaitWrites(cluster, leader === "m1" ? "m2" : "m1", 30);
    cluster.startEtcd(leader);
    await awaitWrites(cluster, leader, 50);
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
        await awaitWrites(cluster, leader, 20);
      }
      const verdict = await judge.verdict();
      assert.equal(verdict.verdict, expected, JSON.stringify(verdict));
    });
  }
});
