/** `fence` and `unfence`: terminate members' instances, and let them launch again. */

import { readClusterNameTag, fenceMembers, unfenceMembers } from "../aws/fencing.ts";
import { readStackOutputs, resolveMemberNames } from "../stack/outputs.ts";
import { exitCodes, printResult, printProgress } from "../terminal/output.ts";
import type { OperatorConfirmation } from "../stack/confirmation.ts";
import { formatCliCommand } from "../stack/suggestedCommands.ts";
import { diagnoseCluster, listHangingMembers } from "../status/diagnosis.ts";
import { describeRemainingQuorum } from "../status/quorum.ts";
import { gatherStatusesBySshOrMetrics } from "../status/examine.ts";

export async function runFenceCommand(
  typed: readonly string[],
  seconds: number,
  confirmation: OperatorConfirmation,
): Promise<number> {
  const stack = await readStackOutputs();
  const members = resolveMemberNames(stack, typed);
  const cluster = await readClusterNameTag(members);
  confirmation.check(cluster);
  const names = members.map(({ name }) => name);
  printProgress(
    `fencing terminates the machines of ${names.join(", ")} and launches no others; the volumes stay`,
  );
  const rows = await gatherStatusesBySshOrMetrics(stack);
  printProgress(describeRemainingQuorum(diagnoseCluster({ members: rows }), names));
  if (!(await confirmation.ask(cluster, "fence"))) return exitCodes.notConfirmed;
  await fenceMembers(members, seconds, listHangingMembers(rows));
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
