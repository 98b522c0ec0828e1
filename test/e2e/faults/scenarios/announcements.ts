/** Fault scenarios for maintenance, spot interruptions and planned replacements. */

import assert from "node:assert/strict";
import { sendInstanceNotice, terminateMachines } from "../../../../lab/cli/fault/actions.ts";
import { requireMachine } from "../../../../lab/cli/fault/members.ts";
import { InstanceNoticeKind } from "../../../../lab/daemon/instanceNotices.ts";
import { waitFor } from "../../../support/poll.ts";
import type { Cluster } from "../harness/cluster.ts";
import { scenario, type Outcome } from "../harness/scenario.ts";
import { now } from "../writer/clock.ts";

/** Seconds from the announcement to the end of a spot machine; on AWS 120. */
const spotSeconds = 60;

/** Waits until another member leads. */
async function led(cluster: Cluster, not: string, seconds: number): Promise<void> {
  await waitFor(`another leader than ${not}`, seconds, async () =>
    (await cluster.roles()).leader.name === not ? undefined : true,
  );
}

/** Waits until a member's machine is not this one any more. */
async function left(cluster: Cluster, instanceId: string, seconds: number): Promise<void> {
  await waitFor(`the end of ${instanceId}`, seconds, async () =>
    (await cluster.members()).some(({ machine }) => machine?.instanceId === instanceId)
      ? undefined
      : true,
  );
}

function sameIds(_: unknown, { before, back }: Outcome): void {
  assert.deepEqual(back.ids, before.ids, "members keep their ids with their volumes");
}

/** Machine shutdowns that are known in advance, to AWS or to the operator who causes them. */
export function announcementScenarios(): void {
  scenario({
    name: "ended-leader",
    what: "a person terminates the leader's machine in EC2",
    then: "it shuts down in order, and etcd hands leadership over before it stops; the group launches another machine",
    served: true,
    withinSeconds: 120,
    act: async ({ cluster }) => {
      const { leader } = await cluster.roles();
      const at = now();
      await terminateMachines([leader], cluster.region);
      return { at, inEffectAt: now(), broken: true };
    },
    check: sameIds,
  });
  scenario({
    name: "ended-spot",
    what: `AWS takes the leader's spot machine back, and says so ${spotSeconds} s before`,
    then: "leadership moves at once; the member serves on, and stops in order shortly before the end; the group launches another machine",
    served: true,
    withinSeconds: 120,
    act: async ({ cluster, note }) => {
      const { leader } = await cluster.roles();
      const { instanceId } = requireMachine(leader);
      const at = now();
      await sendInstanceNotice([leader], InstanceNoticeKind.Spot, spotSeconds);
      await led(cluster, leader.name, spotSeconds / 2);
      note("leadership moved after, s", ((now() - at) / 1000).toFixed(1));
      // The notice runs in real time, and at its end the leader goes without the agent's help.
      assert.ok(now() - at < (spotSeconds / 2) * 1000, "leadership did not move at the notice");
      await left(cluster, instanceId, spotSeconds);
      assert.ok(now() - at < spotSeconds * 1000, "the machine stayed until AWS took it");
      note("left after, s", ((now() - at) / 1000).toFixed(1));
      return { at, broken: true };
    },
    check: sameIds,
  });
  scenario({
    name: "ended-maintenance",
    what: "AWS announces that the host of the leader's machine is retired in an hour",
    then: "the machine is replaced in its turn, within minutes, while all other members are well",
    served: true,
    withinSeconds: 120,
    act: async ({ cluster, note }) => {
      const { leader } = await cluster.roles();
      const { instanceId } = requireMachine(leader);
      const at = now();
      await sendInstanceNotice([leader], InstanceNoticeKind.Maintenance, 3600);
      await left(cluster, instanceId, 150);
      note("left after, s", ((now() - at) / 1000).toFixed(1));
      return { at, broken: true };
    },
    check: sameIds,
  });
}
