/** Tests the agent's `stage`, which fetches the data of a confirmed restore. */

import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { test } from "node:test";
import { UpkeepCluster } from "../../support/agent/upkeepCluster.ts";

test("it waits out a short run of 503s", async (t) => {
  const cluster = new UpkeepCluster(1, 2 ** 25);
  await cluster.start();
  t.after(() => cluster.stop());
  const sha256 = hash("sha256", "data");
  const key = `control/sources/${sha256}`;
  cluster.cloud.objects.set(key, Buffer.from("data"));
  cluster.cloud.refusals = 4;
  const { stdout, stderr } = await cluster.agent("m1", "stage", "--key", key, "--sha256", sha256);
  assert.equal(stdout, "{}", stderr);
  assert.equal(cluster.cloud.refusals, 0);
});
