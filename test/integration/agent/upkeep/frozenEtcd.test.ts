/** Tests that the agent restarts a real etcd that was stopped with SIGSTOP. */

import assert from "node:assert/strict";
import { it } from "node:test";
import { BootedAgent } from "../../../support/agent/bootedAgent.ts";
import { UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";
import { waitFor } from "../../../support/poll.ts";

it("kills a frozen etcd and no other, without the bucket", async (context) => {
  const cluster = new UpkeepCluster(3, 2 ** 25);
  const agents: BootedAgent[] = [];
  context.after(async () => {
    for (const agent of agents) await agent.stop();
    await cluster.stop();
  });
  await cluster.start();
  agents.push(new BootedAgent(cluster, "m1"), new BootedAgent(cluster, "m2"));
  await waitFor("the agents' metrics", 180, () =>
    Promise.resolve(cluster.cloud.calls.length >= 2 || undefined),
  );
  cluster.cloud.storeIsDown = true;
  process.kill(cluster.pidOf("m2"), "SIGSTOP");
  const kills = () => agents.map((agent) => agent.calls().filter((call) => / kill /.test(call)));
  await waitFor("the restart", 170, () => Promise.resolve(kills().flat()[0]));
  assert.deepEqual(kills(), [[], ["systemctl kill --signal=KILL --kill-whom=main etcd.service"]]);
});
