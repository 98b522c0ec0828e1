/** `fence` and `unfence`: terminate members' instances, and let them launch again. */

import { readClusterNameTag, fenceMembers, unfenceMembers } from "../aws/fencing.ts";
import {
  readStackOutputs,
  resolveMemberNames,
  type StackMember,
  type ClusterStackOutputs,
} from "../stack/outputs.ts";
import { exitCodes, printResult, printProgress } from "../terminal/output.ts";
import type { OperatorConfirmation } from "../stack/confirmation.ts";
import { formatCliCommand } from "../stack/suggestedCommands.ts";
import { diagnoseCluster, listHangingMembers } from "../status/diagnosis.ts";
import { describeRemainingQuorum } from "../status/quorum.ts";
import { gatherStatusesBySshOrMetrics } from "../status/examine.ts";

/**
 * Says what fencing does to the quorum, and fences if that is confirmed. Returns whether it was.
 */
export async function confirmAndFence(
  {
    stack,
    cluster,
    members,
  }: { stack: ClusterStackOutputs; cluster: string; members: readonly StackMember[] },
  seconds: number,
  confirmation: OperatorConfirmation,
): Promise<boolean> {
  const names = members.map(({ name }) => name);
  printProgress(
    `fencing terminates the machines of ${names.join(", ")} and launches no others; the volumes stay`,
  );
  const rows = await gatherStatusesBySshOrMetrics(stack);
  printProgress(describeRemainingQuorum(diagnoseCluster({ members: rows }), names));
  if (!(await confirmation.ask(cluster, "fence"))) return false;
  await fenceMembers(members, seconds, listHangingMembers(rows));
  return true;
}

export async function runFenceCommand(
  typed: readonly string[],
  seconds: number,
  confirmation: OperatorConfirmation,
): Promise<number> {
  const stack = await readStackOutputs();
  const members = resolveMemberNames(stack, typed);
  const cluster = await readClusterNameTag(members);
  confirmation.check(cluster);
  if (!(await confirmAndFence({ stack, cluster, members }, seconds, confirmation))) {
    return exitCodes.notConfirmed;
  }
  const names = members.map(({ name }) => name);
  printResult(
    `${names.join(", ")}: fenced; undo with \`${formatCliCommand("unfence", ...names)}\``,
  );
  return exitCodes.ok;
}

export async function runUnfenceCommand(typed: readonly string[]): Promise<number> {
  const members = resolveMemberNames(await readStackOutputs(), typed);
  await unfenceMembers(members);
  const names = members.map(({ name }) => name).join(", ");
  printResult(
    `${names}: released; their groups launch machines, \`${formatCliCommand("status")}\` shows the progress`,
  );
  return exitCodes.ok;
}
