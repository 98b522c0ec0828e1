import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { stallDrill } from "../faults/harness/stalledDrill.ts";
import { waitFor } from "../lab/support.ts";
import { UpkeepCluster } from "./upkeepCluster.ts";

test("a leader clears NOSPACE and corrects access control while its drill runs", async (context) => {
  const cluster = new UpkeepCluster("127.80.7", 1, 2 ** 23);
  context.after(() => cluster.stop());
  await cluster.start();
  const drill = stallDrill(cluster.root("m1"));
  const upkeep = cluster.upkeep("m1");
  try {
    await waitFor("the drill", 40, () => Promise.resolve(drill.hasBegun() || undefined));
    await cluster.etcdctl("m1", "auth", "enable");
    await assert.rejects(async () => {
      for (let at = 0; at < 50; at += 1) await cluster.write("m1", "history", "v".repeat(500_000));
    }, /database space exceeded/);
    await waitFor("a write by a client without a user", 80, async () => {
      await sleep(2000);
      return cluster.etcdctlAs("stranger", "put", "key", "value");
    });
  } finally {
    drill.release();
    await upkeep;
  }
  const { done, problems } = await upkeep;
  assert.deepEqual(problems, {});
  assert.match(done.at(-1) ?? "", /^drill: .* was restored and is good/);
});
