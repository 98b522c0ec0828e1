/** Fault scenarios for lost machines. */

import assert from "node:assert/strict";
import { killMachines } from "../../../../lab/cli/fault/actions.ts";
import { requireMachine, type LabMember } from "../../../../lab/cli/fault/members.ts";
import { inside } from "../../lab/support.ts";
import { bareBootSeconds, bootSteps, launchedAt, wallClock } from "../harness/boot.ts";
import type { Cluster } from "../harness/cluster.ts";
import { scenario } from "../harness/scenario.ts";
import { now } from "../writer/clock.ts";

async function memberOf(cluster: Cluster, name: string): Promise<LabMember> {
  const member = (await cluster.members()).find((each) => each.name === name);
  assert.ok(member);
  return member;
}

/** Machines that die with their volumes intact. */
export function machineScenarios(): void {
  for (const name of ["m1", "m2", "m3"]) replacementScenario(name);
  scenario({
    name: "machine-all",
    what: "every machine dies at once; the volumes stay",
    then: "three replacements take over addresses and volumes and go on with the same ids",
    withinSeconds: 180,
    act: async ({ cluster }) => {
      const members = await cluster.members();
      const at = now();
      await killMachines(members);
      return { at, inEffectAt: now() };
    },
    check: (_, { before, back }) => {
      assert.deepEqual(back.ids, before.ids, "members keep their ids with their volumes");
    },
  });
  scenario({
    name: "data-lost",
    what: "a machine dies and its volume comes back without etcd's data",
    then: "the member is taken out of the list, added as a learner with a new id, and promoted",
    served: true,
    withinSeconds: 180,
    act: async ({ cluster, note }) => {
      const { followers } = await cluster.roles();
      const [lost] = followers;
      assert.ok(lost);
      note("member", lost.name);
      const { pid } = requireMachine(lost);
      assert.ok(pid);
      const at = now();
      const wiped = await inside(pid, [
        "sh",
        "-c",
        "systemctl stop agent-boot && systemctl kill -s KILL etcd && rm -rf /var/lib/etcd/data && sync",
      ]);
      assert.equal(wiped.code, 0, wiped.stderr);
      await killMachines([lost]);
      return { at, inEffectAt: now(), broken: true };
    },
    check: ({ context }, { before, back, result }) => {
      const member = String(result.notes["member"]);
      assert.notEqual(
        back.ids[member],
        before.ids[member],
        "an identity whose data is gone returned",
      );
      context.diagnostic(`${member}: ${before.ids[member]} -> ${back.ids[member]}`);
    },
  });
}

function replacementScenario(name: string): void {
  scenario({
    name: `machine-${name}`,
    what: `the machine of ${name} dies`,
    then: "its group launches another, which takes over address, volume and certificates: the same member, the same id",
    served: true,
    withinSeconds: 120,
    act: async ({ cluster, note }) => {
      const doomed = await memberOf(cluster, name);
      note("bare boot, s", (await bareBootSeconds(cluster.region, doomed)).toFixed(1));
      const { leader } = await cluster.roles();
      note("led", leader.name === name ? "yes" : "no");
      const at = now();
      await killMachines([doomed]);
      return { at, inEffectAt: now(), broken: true };
    },
    check: async ({ cluster, context, note }, { before, back, result }) => {
      const replaced = await memberOf(cluster, name);
      const { instanceId } = requireMachine(replaced);
      assert.deepEqual(back.ids, before.ids, "the member keeps its id with its volume");
      const seconds = (wallClock(back.at) - launchedAt(instanceId)) / 1000;
      note("launch to healthy, s", seconds.toFixed(1));
      const steps = await bootSteps(replaced);
      note(
        "steps, s from launch",
        steps.map((each) => `${each.step} ${each.seconds.toFixed(1)}`).join("; "),
      );
      context.diagnostic(JSON.stringify(result.notes));
    },
  });
}
