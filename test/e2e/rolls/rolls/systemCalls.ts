/** Tests that etcd's rarer work passes its system call filter, on the oldest and newest version. */

import assert from "node:assert/strict";
import { writeBulk } from "../../../bench/size/harness/data.ts";
import { eventually } from "../../../support/poll.ts";
import { backUp, etcdctl, on, startAgent, stopAgent } from "../../faults/harness/machine.ts";
import { machineFactsScript, parseMachineFacts } from "../../security/controls/machineFacts.ts";
import { processControls } from "../../security/controls/processes.ts";
import { bringTo, rolls, type Roll } from "../harness/roll.ts";

/** More entries than the leader of a t3.small keeps in memory. */
const load = { prefix: "rolls/filter/", puts: 3000, keys: 10, valueBytes: 100, clients: 10 };

export function addSystemCallRoll(name: string, given: Roll["given"]): void {
  rolls.step(name, async () => {
    const stack = await rolls.lab();
    await bringTo(stack, given);
    const { cluster } = stack;
    const { leader, followers } = await cluster.roles();
    const follower = followers[0] ?? assert.fail();
    const since = `--since=@${Math.floor(Date.now() / 1000)}`;
    const journal = ["journalctl", "--unit=etcd.service", "--output=cat", since];
    await stopAgent(follower);
    await on(follower, ["systemctl", "stop", "etcd.service"]);
    try {
      await writeBulk(cluster, load);
    } finally {
      await startAgent(follower);
    }
    await eventually(() => cluster.verify(), 180, 5000);
    assert.match((await on(follower, journal)).stdout, /"applied snapshot"/);
    assert.match(await etcdctl(follower, "defrag"), /^Finished defragmenting/);
    assert.match(await backUp(follower), /^backups\//);

    for (const member of [leader, follower]) {
      const { stdout } = await on(member, ["sh", "-c", machineFactsScript]);
      const facts = parseMachineFacts(stdout, member.address);
      assert.deepEqual(
        processControls.flatMap(({ check }) => check(facts)),
        [],
      );
      assert.doesNotMatch((await on(member, journal)).stdout, /operation not permitted/i);
    }
    await cluster.verify();
  });
}
