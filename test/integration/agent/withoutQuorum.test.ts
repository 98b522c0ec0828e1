/**
 * Tests the metrics of a member without a quorum. Missing metrics raise alarms, and a lost quorum
 * must not look like corrupt data.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { UpkeepCluster } from "../../support/agent/upkeepCluster.ts";

test("a member without a quorum still reports which of etcd's alarms are raised", async (context) => {
  const cluster = new UpkeepCluster(3, 2 ** 23);
  context.after(() => cluster.stop());
  await cluster.start();
  await assert.rejects(async () => {
    for (let at = 0; at < 50; at += 1) await cluster.write("m1", "history", "v".repeat(500_000));
  }, /database space exceeded/);
  for (const name of ["m2", "m3"]) await cluster.kill(name);
  await cluster.look("m1");
  const sent = cluster.cloud.calls.at(-1)?.MetricData ?? [];
  const values = Object.fromEntries(sent.map(({ MetricName, Value }) => [MetricName, Value]));
  assert.deepEqual([values["healthy"], values["corrupt"], values["noSpace"]], [0, 0, 1]);
});
