/** Checks and keeps the options that select a cluster. */

import { statSync } from "node:fs";
import { loginNameSchema } from "../../../components/contract/stored/clusterDescription.ts";
import { UsageError } from "../terminal/errors.ts";
import { type ClusterSelection, commandContext } from "./context.ts";
import { buildJumpHostArguments } from "./jumpHost.ts";

/** Says what is wrong with the options for working without the state, if anything. */
function checkDescriptionSelection(options: ClusterSelection): string | undefined {
  const { cwd, stack, cluster, region, operator, sshKey, bastionUser } = options;
  if (operator === undefined && (sshKey ?? bastionUser) !== undefined)
    return "--ssh-key and --bastion-user need --operator NAME";
  if (region === undefined)
    return operator === undefined ? undefined : "--operator needs --cluster NAME and --region R";
  if (!/^[a-z]+(-[a-z]+)+-\d+$/.test(region))
    return `--region ${region}: expected an AWS region, such as eu-central-1`;
  if ((cluster ?? options.bucket) === undefined) return "--region needs --cluster NAME";
  if (options.jumpHost !== undefined && operator === undefined)
    return "--jump-host with --region needs --operator NAME";
  if ((cwd ?? stack) !== undefined)
    return "--region reads the cluster's description, and --stack and --cwd its state: leave one out";
  if (sshKey !== undefined && statSync(sshKey, { throwIfNoEntry: false })?.isFile() !== true)
    return `--ssh-key ${sshKey}: there is no such file`;
  return loginNameSchema.optional().safeParse(bastionUser).success
    ? undefined
    : `--bastion-user ${bastionUser ?? ""}: expected a user name, such as ec2-user`;
}

/** Chooses the cluster for the rest of this process. */
export function setClusterSelection(options: ClusterSelection): void {
  const { cwd, stack } = options;
  if (cwd !== undefined && statSync(cwd, { throwIfNoEntry: false })?.isDirectory() !== true) {
    throw new UsageError(`--cwd ${cwd}: there is no such folder`);
  }
  if (stack?.trim() === "") throw new UsageError("--stack is empty: name a stack, or leave it out");
  if (options.jumpHost !== undefined) buildJumpHostArguments(options.jumpHost);
  const problem = checkDescriptionSelection(options);
  if (problem !== undefined) throw new UsageError(problem);
  commandContext.selection = options;
}

/** Includes PULUMI_STACK, so that suggested commands work even if it was set for this run only. */
export function getClusterSelection(): ClusterSelection {
  return {
    ...commandContext.selection,
    stack: commandContext.selection.stack ?? (process.env["PULUMI_STACK"] || undefined),
  };
}
