/** Applies changes of `operators` to the running machines. */

import * as command from "@pulumi/command";
import * as pulumi from "@pulumi/pulumi";

import { readMachineScript } from "../artifacts/machineFiles.ts";
import type { OperatorOptions } from "../contract/access/operatorOptions.ts";
import { waitForResources } from "../engine/order.ts";
import { computeSha256Hex } from "../plan/machine/artifacts.ts";
import {
  formatBastionLoginsCommand,
  formatCloudInitCommand,
  formatMemberLoginsCommand,
} from "../plan/machine/remoteCommands.ts";

/** A machine whose logins are to be updated. */
export interface LoginsTarget {
  readonly parent: pulumi.Resource;
  readonly connection: command.remote.CommandArgs["connection"];
  readonly operators: Readonly<Record<string, OperatorOptions>>;
  /** Changes after an interrupted run, which may have added a person that the state lacks. */
  readonly attempt: pulumi.Output<number>;
  /** The resources after which the machine can run the command. */
  readonly earlier: readonly pulumi.Resource[];
}

/**
 * Makes a member apply its logins from the bucket now. It would do so by itself within a minute,
 * but a removed person must be out when `pulumi up` ends.
 */
export function updateMemberLogins(name: string, target: LoginsTarget): void {
  new command.remote.Command(
    `${name}-logins`,
    {
      connection: target.connection,
      create: formatMemberLoginsCommand(),
      addPreviousOutputInEnv: false,
      triggers: [computeSha256Hex(JSON.stringify(target.operators)), target.attempt],
    },
    { parent: target.parent, dependsOn: waitForResources(target.earlier) },
  );
}

/**
 * Updates the logins of the cluster's own bastion, and makes it keep its host key across reboots.
 * The bastion needs no agent for this, because only Pulumi ever launches one.
 */
export function updateBastionLogins(
  name: string,
  target: LoginsTarget,
  bastionId: pulumi.Output<string>,
  memberAddresses: pulumi.Output<string>[],
): void {
  new command.remote.Command(
    `${name}-logins`,
    {
      connection: target.connection,
      create: pulumi
        .all(memberAddresses)
        .apply((addresses) => formatBastionLoginsCommand(target.operators, addresses))
        .apply((logins) => `${logins} && ${formatCloudInitCommand()}`),
      stdin: readMachineScript("logins.py"),
      addPreviousOutputInEnv: false,
      triggers: [bastionId, target.attempt],
    },
    { parent: target.parent, dependsOn: waitForResources(target.earlier) },
  );
}
