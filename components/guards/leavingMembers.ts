/** Finds the members that leave, and keeps a run from deleting their resources while they vote. */

import type * as command from "@pulumi/command";
import type * as pulumi from "@pulumi/pulumi";

import { readResult } from "../engine/order.ts";
import { abortProgram } from "../engine/refusal.ts";
import { isStaleOutput } from "../engine/runOutcome.ts";
import { planMemberRemovals, type MemberRemovals } from "../plan/changes/removedMembers.ts";
import type { RecordedClusterState } from "../plan/changes/runRecords.ts";
import { listMemberNames } from "../plan/network/layout.ts";
import type { AwsInventory } from "./inventory.ts";
import type { ApprovedDeployment } from "./transition.ts";

/** Where the state does not say which members were removed, their objects in the bucket do. */
export async function findMemberRemovals(
  inventory: AwsInventory,
  bucket: string,
  { members, memberNames, removedMembers }: RecordedClusterState,
  size: number,
): Promise<MemberRemovals> {
  const isUnrecorded = removedMembers === undefined && memberNames.length > 0;
  const writers = isUnrecorded ? await inventory.listMembersWithData(bucket) : [];
  const others = [...members.map(({ name }) => name), ...writers];
  return planMemberRemovals(removedMembers ?? {}, others, size);
}

/**
 * Aborts a run in which members leave, unless `resize` has removed them from the cluster. The
 * engine deletes their resources only after a program that has ended without an error.
 */
export function requireResizeBeforeDeletion(
  allowed: pulumi.Output<ApprovedDeployment>,
  resize: command.remote.Command,
  asked: Pick<command.remote.CommandArgs, "create" | "triggers">,
): void {
  allowed.apply(async ({ previousMembers, shape: { size } }) => {
    const staying = listMemberNames(size);
    const leaving = previousMembers.flatMap(({ name }) => (staying.includes(name) ? [] : name));
    if (leaving.length === 0) return;
    const stale = await Promise.all([
      isStaleOutput(resize.create, asked.create),
      isStaleOutput(resize.triggers, asked.triggers),
    ]);
    const hasRun = (await readResult(resize)) === "exists";
    if (hasRun && !stale.includes(true)) return;
    abortProgram(
      `size is ${size}, but this run has not removed ${leaving.join(" and ")} from the cluster. It stops here, because nothing of a member may be deleted while it votes.\n` +
        "    Remedy: mend any other error of this run, and let one `pulumi up` without --target or --exclude finish.",
    );
  });
}
