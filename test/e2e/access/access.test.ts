/**
 * Tests that a client has only the access that the program gives it, at every moment. One cluster
 * goes through all steps, while a client that is limited to /app/ keeps asking for more.
 */

import { after, before, test } from "node:test";
import { chosen } from "../../../scripts/build/testRunner/chosen.ts";
import { Cluster, faultsStack, type TestStack } from "../faults/harness/cluster.ts";
import { journals } from "../faults/harness/machine.ts";
import { make } from "../lab/support.ts";
import { RollStack } from "../rolls/harness/stack.ts";
import { addClient, removeClient } from "./clientChanges.ts";
import { Probe } from "./clients.ts";
import * as steps from "./steps.ts";

const accessStack: TestStack = {
  name: "faultsaccess",
  settings: {
    "etcd-cluster:clusterName": "etcd-access",
    "etcd-cluster:recovery": { quorumLossSeconds: 10, volumeLossSeconds: 30 },
    ...steps.buildAccessSettings(steps.firstClients),
  },
  keep: faultsStack.keep,
};

const probe = new Probe();
let stack: RollStack;
/** Each step also answers for the time since the step before it. */
let judgedUntil = 0;

const rows: Record<string, (scene: steps.Scene) => Promise<void>> = {
  creation: async (scene) => steps.noteDelay(scene, 0),
  "off-and-on": steps.turnOffAndOn,
  "restore-open": steps.restoreOpenBackup,
  "restore-own": steps.restoreHandMadeUser,
  "restore-from": steps.restoreOtherCluster,
  reboot: steps.rebootInWindow,
  "client-removed": removeClient,
  "client-added": addClient,
  volumes: steps.loseAllVolumes,
};

before(async () => {
  // Otherwise the client could find the connection of an earlier run's cluster.
  if (!accessStack.keep) await make("down", {}, 180);
  [stack] = await Promise.all([RollStack.up(accessStack), probe.start()]);
});

after(async () => {
  probe.stop();
  await Cluster.down(accessStack);
});

const names = chosen(Object.keys(rows), process.env["FAULT"] ?? "");
for (const [name, play] of Object.entries(rows).filter(([each]) => names.includes(each))) {
  test(name, async (context) => {
    const { cluster } = stack;
    const since = judgedUntil;
    try {
      await play({ stack, cluster, probe, context });
      await probe.untilAnswered("denied");
    } catch (error) {
      context.diagnostic(await journals(cluster));
      throw error;
    } finally {
      judgedUntil = Date.now();
      // This explains a failed step better than its own error does.
      probe.assertNeverExceeded(since);
    }
  });
}
