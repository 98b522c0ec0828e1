/** Rolling changes of machines and volumes. */

import assert from "node:assert/strict";
import { createLabEc2Client } from "../../../../lab/cli/fault/actions.ts";
import { requireMachine } from "../../../../lab/cli/fault/members.ts";
import { allowGrowth, assertGrown } from "../harness/growth.ts";
import type { Meant } from "../harness/preview.ts";
import { roll, type Roll } from "../harness/roll.ts";
import { membersChange } from "./flags.ts";
import { traces } from "./trace.ts";

/** What a change of every member's machine shows. */
export function machinesChange(members: number): Meant[] {
  return [
    ...membersChange(members),
    { op: "update", resource: /^aws:ec2\/launchTemplate:LaunchTemplate etcd-m\d$/, count: members },
    { op: "update", resource: /^aws:autoscaling\/group:Group etcd-m\d$/, count: members },
  ];
}

/** What a change of every member's volume shows, and does: etcd does not notice. */
const volumesChange: Pick<Roll, "preview" | "leaderChanges" | "down"> = {
  preview: [
    ...membersChange(3),
    { op: "update", resource: /^aws:ebs\/volume:Volume etcd-m\d$/, count: 3 },
  ],
  leaderChanges: 0,
  down: 0,
};

/** A member keeps its identity while its machine and volume change. */
export function machineRolls(): void {
  roll({
    name: "instance-type",
    what: "another instance type: every machine makes place for another one",
    change: (now) => ({
      "etcd-cluster:instanceType":
        now["etcd-cluster:instanceType"] === "t3.medium" ? "t3.small" : "t3.medium",
    }),
    preview: machinesChange(3),
  });
  fasterVolumes();
  roll({
    name: "volume",
    what: "larger volumes with more throughput, in use",
    prepare: ({ stack }) => allowGrowth(stack.cluster),
    change: (now) => ({
      "etcd-cluster:volumeSizeGiB": Number(now["etcd-cluster:volumeSizeGiB"] ?? 10) + 2,
      "etcd-cluster:volumeThroughputMiBps": 150,
    }),
    ...volumesChange,
    preview: [
      ...volumesChange.preview,
      // A member may create no larger volume than its own.
      { op: "update", resource: /^aws:iam\/rolePolicy:RolePolicy etcd-m\d$/, count: 3 },
    ],
    check: async ({ stack, note }) => {
      note(
        "grown",
        await assertGrown(stack.cluster, Number(stack.settings["etcd-cluster:volumeSizeGiB"])),
      );
    },
  });
}

/**
 * EC2 speeds up a volume in use. The machines need not know, but a replacement volume would get the
 * same settings.
 */
function fasterVolumes(): void {
  let before: Awaited<ReturnType<typeof traces>> = {};
  roll({
    name: "volume-speed",
    what: "volumes with more throughput and operations, in use",
    prepare: async ({ stack }) => {
      before = await traces(stack);
    },
    change: () => ({
      "etcd-cluster:volumeIops": 3500,
      "etcd-cluster:volumeThroughputMiBps": 150,
    }),
    ...volumesChange,
    check: async ({ stack }) => {
      const members = await stack.cluster.members();
      const { Volumes = [] } = await createLabEc2Client(stack.cluster.region).describeVolumes({
        VolumeIds: members.map((member) => requireMachine(member).volumeId ?? ""),
      });
      assert.deepEqual(
        Volumes.map(({ Iops, Throughput }) => [Iops, Throughput]),
        members.map(() => [3500, 150]),
      );
      for (const [name, { etcd, machine }] of Object.entries(await traces(stack))) {
        assert.deepEqual([etcd, machine], [before[name]?.etcd, before[name]?.machine], name);
      }
    },
  });
}
