/** Rolling changes that are interrupted. */

import assert from "node:assert/strict";
import { killMachines } from "../../../../lab/cli/fault/actions.ts";
import { waitFor } from "../../../support/poll.ts";
import { launchSeconds, memberNow } from "../../faults/harness/machine.ts";
import { roll, untilAllWell, type Stage } from "../harness/roll.ts";
import { installed, running } from "./trace.ts";
import { towards, versionChange } from "./versions.ts";

const [old, wanted] = ["3.6.14", "3.6.17"] as const;

/**
 * Ends a member's machine, and waits until the next one is in its place and the member is healthy.
 * Returns what runs there.
 */
async function replaced(stage: Stage, name: string): Promise<string> {
  const { cluster } = stage.stack;
  const [gone] = await killMachines([await memberNow(cluster, name)]);
  const { value } = await waitFor(`the next machine of ${name}`, launchSeconds, async () => {
    const member = await memberNow(cluster, name);
    return member.machine === undefined || member.machine.instanceId === gone
      ? undefined
      : running(member);
  });
  await untilAllWell(stage);
  stage.note(`${name}'s next machine`, value);
  return value;
}

/** Rolls in which `pulumi up` is killed, and machines die meanwhile. */
export function interruptedRolls(): void {
  roll({
    ...versionChange(wanted),
    name: "killed",
    what: "`pulumi up` is killed in the middle of m1's turn; machines of m3, which had none, and of m1 die; the next `up` finishes",
    given: towards(old),
    // A leader logs its hand-over in the middle of its turn, when nobody reads the log any more.
    prepare: ({ stack }) => stack.leadBy("m1"),
    act: async (stage) => {
      const { stack, note } = stage;
      const up = stack.start();
      await up.until("m1 to be given another etcd", 600, async () => {
        return (await installed(await memberNow(stack.cluster, "m1"))) === wanted;
      });
      await up.kill();
      // The turn continues without `pulumi up`; no other machine may go down while m1's etcd
      // restarts.
      await waitFor("m1 to run another etcd", 60, async () =>
        (await running(await memberNow(stack.cluster, "m1"))) === wanted ? true : undefined,
      );
      await untilAllWell(stage);
      // The new desired state is in Pulumi's state and in the bucket, but m3 has not approved it.
      assert.equal(await replaced(stage, "m3"), old);
      assert.equal(await replaced(stage, "m1"), wanted);
      note("recovered", (await stack.recover()).trim().split("\n").at(-1) ?? "");
      await stack.apply();
    },
    // One to m1, two for the roll, and one for each of the machines, which may lead when they die.
    leaderChanges: 5,
  });
}
