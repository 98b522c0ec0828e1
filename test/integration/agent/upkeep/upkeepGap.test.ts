/**
 * Tests that a gap in the bucket's log makes a backup due, with the bundled agent and a real etcd.
 */

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";

it("the leader takes a backup for a gap, however young the last one is", async (context) => {
  const cluster = new UpkeepCluster(1, 2 ** 28, { journalSeconds: 1 });
  context.after(() => cluster.stop());
  await cluster.start();
  const reasons = (): (string | undefined)[] =>
    cluster.cloud.backups().map((key) => cluster.cloud.objectMetadata.get(key)?.["reason"]);
  await cluster.upkeep("m1");
  await cluster.write("m1", "key", "value");
  assert.equal(await cluster.look("m1"), false);
  writeFileSync(join(cluster.root("m1"), "run/etcd-cluster/journal-gap"), "");
  assert.equal(await cluster.look("m1"), true);
  await cluster.upkeep("m1");
  assert.deepEqual(reasons(), ["formed", "gap"]);
});
