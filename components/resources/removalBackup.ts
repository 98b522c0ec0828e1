/** Takes the backup that makes the backups and the log of removed members dispensable. */

import * as command from "@pulumi/command";
import type * as pulumi from "@pulumi/pulumi";

import { resolveIfKnown } from "../engine/knownValues.ts";
import { addLateChildren } from "../engine/lateResource.ts";
import { waitForSuccess } from "../engine/order.ts";
import type { ApprovedDeployment } from "../guards/transition.ts";
import { findLastRemovalRun } from "../plan/changes/removedMembers.ts";
import { formatBackupCommand } from "../plan/machine/remoteCommands.ts";

interface RemovalBackupArgs {
  readonly allowed: pulumi.Output<ApprovedDeployment>;
  /** The connection to a member that stays. */
  readonly connection: command.remote.CommandArgs["connection"];
  /** The commands after which the members have left. */
  readonly earlier: readonly pulumi.Resource[];
}

/**
 * The command exists only in a cluster that has lost members to a shrink, and runs once for each
 * shrink. If it fails, the run does not complete, and the next one repeats it.
 */
export function backUpAfterRemoval(
  name: string,
  { allowed, connection, earlier }: RemovalBackupArgs,
  parent: pulumi.Resource,
): void {
  const lastRun = allowed.apply(({ removals, run }) => findLastRemovalRun(removals, run));
  const commands = resolveIfKnown({ run: lastRun }).then((known): pulumi.Resource[] => {
    if (known?.run === undefined) return [];
    const args = {
      connection,
      create: formatBackupCommand(),
      // Without this, a new SSH key or bastion would repeat the backup.
      update: "true",
      addPreviousOutputInEnv: false,
      triggers: [known.run],
    };
    const options = { parent, dependsOn: waitForSuccess(earlier) };
    return [new command.remote.Command(`${name}-shrunk`, args, options)];
  });
  addLateChildren(parent, commands);
}
