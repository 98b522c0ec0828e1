/** Tests that the agent's main loop reports the machine that has left its claim on the volume. */

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { selectResourceLosses } from "../../../components/contract/stored/resourceLosses.ts";
import { BootedAgent } from "../../support/agent/bootedAgent.ts";
import { UpkeepCluster } from "../../support/agent/upkeepCluster.ts";
import { eventually } from "../../support/poll.ts";

test("a lost predecessor reaches CloudWatch and the bucket, and the claim is taken over", async (t) => {
  const cluster = new UpkeepCluster(1, 2 ** 28);
  await cluster.start();
  const [lost, own] = ["i-0000dead", "i-00000001"];
  const claim = join(cluster.root("m1"), "var/lib/etcd/upkeep/claim.json");
  mkdirSync(dirname(claim), { recursive: true });
  writeFileSync(claim, JSON.stringify({ instanceId: lost, lastStartedOn: own }));
  const agent = new BootedAgent(cluster, "m1");
  t.after(async () => {
    await agent.stop();
    await cluster.stop();
  });
  await eventually(() => {
    const losses = selectResourceLosses([...cluster.cloud.objects.keys()], Date.now());
    assert.deepEqual(
      losses.map(({ member, kind, id }) => [member, kind, id]),
      [["m1", "machine", lost]],
    );
    const values = cluster.cloud.calls
      .flatMap(({ MetricData = [] }) => MetricData)
      .flatMap(({ MetricName, Value }) => (MetricName === "machineOrVolumeLost" ? [Value] : []));
    assert.deepEqual([...new Set(values)].sort(), [0, 1]);
    return Promise.resolve();
  });
  assert.deepEqual(JSON.parse(readFileSync(claim, "utf8")), {
    instanceId: own,
    lastStartedOn: own,
  });
});
