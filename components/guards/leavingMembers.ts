/** Keeps a run from deleting the resources of members that still vote. */

import type * as command from "@pulumi/command";
import type * as pulumi from "@pulumi/pulumi";

import { readResult } from "../engine/order.ts";
import { abortProgram } from "../engine/refusal.ts";
import { isStaleOutput } from "../engine/runOutcome.ts";
import { listMemberNames } from "../plan/network/layout.ts";
import type { ApprovedDeployment } from "./transition.ts";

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
