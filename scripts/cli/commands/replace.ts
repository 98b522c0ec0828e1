/** `replace`, `restart` and `move-leader`: the commands that act on a single member. */

import { identifyCaller } from "../aws/credentials.ts";
import type { SshSession } from "../remote/sshSession.ts";
import { callAgentVerify } from "../remote/verification.ts";
import { getClusterName, requireMember, type StackMember } from "../stack/outputs.ts";
import { describeMemberCondition } from "../status/memberConditions.ts";
import {
  chooseReplacementMethod,
  diagnoseCluster,
  isInQuorum,
  type MemberCondition,
  type MemberDiagnosis,
} from "../status/diagnosis.ts";
import { gatherMemberStatuses } from "../status/examine.ts";
import {
  queryMemberStatus,
  queryGroupInstance,
  queryGroupInstanceOrThrow,
} from "../status/members.ts";
import { describeRemainingQuorum } from "../status/quorum.ts";
import { requireSuccessor } from "../status/successor.ts";
import type { OperatorConfirmation } from "../stack/confirmation.ts";
import { CommandRefusedError } from "../terminal/errors.ts";
import { exitCodes, printResult, printProgress } from "../terminal/output.ts";
import { setInterruptionReport } from "../terminal/interruption.ts";
import { pollWithProgress, type PollResult } from "../terminal/poll.ts";
import { formatCliCommand } from "../stack/suggestedCommands.ts";
import { AgentCallError, callAgent } from "../remote/agentCalls.ts";
import { openCluster } from "../remote/openCluster.ts";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { withRetries } from "../../../components/contract/util/retry.ts";

/** How long the agent waits for its turn to take the member down. */
const turnTimeoutSeconds = 90;

/** Timeout of one verification attempt; attempts repeat until the command's own timeout. */
const verifyAttemptSeconds = 20;

/** A machine that does not serve at this age is stuck, and may be replaced. */
const maxBootMinutes = 10;

/** The conditions that a member passes through between two machines. */
const conditionsOfReplacement: readonly MemberCondition[] = [
  "noSsh",
  "booting",
  "waiting",
  "starting",
  "catchingUp",
];

interface SelectedMember {
  readonly cluster: string;
  readonly member: StackMember;
  readonly bucket: string | undefined;
  readonly session: SshSession;
  /** Diagnoses the member now. `rest` says whether the cluster keeps its quorum without it. */
  readonly examine: () => Promise<MemberDiagnosis & { readonly rest: string }>;
}

async function selectMember(wanted: string): Promise<SelectedMember> {
  const { stack, session } = await openCluster();
  const member = requireMember(stack, wanted);
  const examine: SelectedMember["examine"] = async () => {
    // Ask a busy agent again: without its answer, `replace` skips the orderly handover.
    const rows = await withRetries<MemberDiagnosis["row"][]>(
      { pausesMs: [0, 0], isPending: (all) => all.some(({ ageMs }) => ageMs !== undefined) },
      () => gatherMemberStatuses(session, stack.members),
    );
    const diagnosis = diagnoseCluster({ members: rows });
    const own = diagnosis.members.find(({ row }) => row.name === member.name);
    if (own === undefined) throw new Error(`${member.name} was not examined`);
    return { ...own, rest: describeRemainingQuorum(diagnosis, [member.name]) };
  };
  return { cluster: getClusterName(stack), member, bucket: stack.backupBucket, session, examine };
}

/** Has the agent give up its machine, after its own safety checks; returns the instance id. */
async function requestReplacement({ session, member }: SelectedMember): Promise<string> {
  try {
    const options = { "timeout-seconds": turnTimeoutSeconds };
    return (await callAgent(session, member.name, "replace", options)).leaves.instanceId;
  } catch (error) {
    // A failed `replace` counts as a refusal, because only its last step changes anything.
    const isRefusal = error instanceof AgentCallError && error.exitCode === 1;
    throw isRefusal ? new CommandRefusedError(error.message) : error;
  }
}

/** Terminates an unhealthy member's instance through the EC2 API; returns the instance id. */
async function terminateMemberInstance(
  { name, groupName }: StackMember,
  doesVolumeHang: boolean,
): Promise<string> {
  await identifyCaller();
  // Take the id from Auto Scaling, because a compromised machine could report another instance's.
  const refusal = `AWS does not say which machine ${name} has`;
  const { instanceId } = await queryGroupInstanceOrThrow(groupName).catch((error: unknown) => {
    throw new CommandRefusedError(`${refusal}: ${errorMessage(error)}`, { cause: error });
  });
  if (instanceId === undefined) throw new CommandRefusedError(refusal);
  const { shouldSkipShutdown, terminateInstance } = await import("../aws/termination.ts");
  const skipsShutdown = await shouldSkipShutdown({ member: name, instanceId, doesVolumeHang });
  await terminateInstance(instanceId, skipsShutdown);
  return instanceId;
}

/** Waits until the member serves again, on an instance other than `old`. */
async function waitUntilMemberServes(
  { session, member }: SelectedMember,
  seconds: number,
  { old, isVerified }: { readonly old?: string; readonly isVerified: boolean },
): Promise<void> {
  const { name, groupName } = member;
  const poll = async (): Promise<PollResult<string>> => {
    const row = await queryMemberStatus(session, member);
    const { instanceId } = row;
    if (instanceId === null || instanceId === old) {
      return { still: `${name}: the ${old ? "new " : ""}machine does not answer yet` };
    }
    if (!isVerified)
      return isInQuorum({ row }) ? { done: instanceId } : { still: `${name}: not serving yet` };
    const result = await callAgentVerify(session, name, verifyAttemptSeconds);
    return "failure" in result ? { still: `${name}: ${result.failure}` } : { done: instanceId };
  };
  const goal = isVerified ? "verified" : "serving";
  const hint = old ? `the activities of its group (${groupName}), and ` : "";
  const { done, elapsed } = await pollWithProgress(
    poll,
    seconds,
    (still, past) =>
      `not ${goal} after ${past}: ${still}. See ${hint}\`etcd-cluster logs ${name}\``,
  );
  printResult(`${name}: ${goal} on ${done} after ${elapsed}`);
}

/**
 * Returns whether the agent or EC2 terminates the instance; throws a `CommandRefusedError` if
 * neither may.
 */
function requireReplacementMethod(
  found: MemberDiagnosis & { readonly rest: string },
): "agent" | "ec2" {
  const way = chooseReplacementMethod(found);
  if (way !== "refuse") return way;
  throw new CommandRefusedError(
    `${found.row.name} is not replaced (${describeMemberCondition(found)}): ${found.rest}. \`etcd-cluster status\` says what to do instead`,
  );
}

/**
 * Finds a replacement that is under way, as after an interrupted `replace`. `old` is the machine
 * that terminates, if it is still there.
 */
async function findReplacementUnderWay(
  { groupName }: StackMember,
  { cause }: MemberDiagnosis,
): Promise<{ readonly description: string; readonly old?: string } | undefined> {
  if (!conditionsOfReplacement.includes(cause)) return undefined;
  const { instanceId } = await queryGroupInstance(groupName);
  if (instanceId === undefined) return undefined;
  const { readInstanceBootStatus } = await import("../aws/console.ts");
  const { state, launchedAt } = await readInstanceBootStatus(instanceId);
  if (state === "shutting-down" || state === "terminated")
    return { description: `${instanceId} terminates already`, old: instanceId };
  if (launchedAt === undefined) return undefined;
  const stuckAt = new Date(launchedAt.getTime() + 60_000 * maxBootMinutes);
  if (stuckAt < new Date()) return undefined;
  return {
    description: `${instanceId} is new and does not serve yet, and is not replaced before ${stuckAt.toISOString()}`,
  };
}

export async function runReplaceCommand(
  wanted: string,
  seconds: number,
  confirmation: OperatorConfirmation,
): Promise<number> {
  const selected = await selectMember(wanted);
  const { cluster, member } = selected;
  confirmation.check(cluster);
  let found = await selected.examine();
  const underWay = await findReplacementUnderWay(member, found);
  if (underWay !== undefined) {
    printProgress(`${member.name}: ${underWay.description}; this command only waits`);
    if (!confirmation.isPossible) return exitCodes.notConfirmed;
    const goal = { ...underWay, isVerified: found.areOthersHealthy };
    await waitUntilMemberServes(selected, seconds, goal);
    return exitCodes.ok;
  }
  let method = requireReplacementMethod(found);
  const action =
    method === "agent"
      ? "hands leadership over, stops etcd and terminates its machine"
      : `is not healthy (${describeMemberCondition(found)}), so this command terminates its machine`;
  await requireSuccessor(selected, found, method);
  printProgress(`${member.name} ${action}; the next machine takes over its volume and address`);
  printProgress(found.rest);
  if (!(await confirmation.ask(cluster, "replace it"))) return exitCodes.notConfirmed;
  // Check again: the member's health may have changed while the prompt was open.
  if (confirmation.isInteractive) {
    found = await selected.examine();
    method = requireReplacementMethod(found);
    await requireSuccessor(selected, found, method);
  }
  const machine = found.row.instanceId ?? "its machine";
  setInterruptionReport({
    known: `${member.name} keeps its data, and a replacement that has begun goes on`,
    unknown: `whether ${member.name} has given up ${machine}`,
    next: `wait three minutes, then see which machine it has: \`${formatCliCommand("status")}\`. Another \`replace\` would replace a new machine too, once that serves`,
  });
  const old =
    method === "agent"
      ? await requestReplacement(selected)
      : await terminateMemberInstance(member, found.cause === "volumeHangs");
  setInterruptionReport({
    known: `${old} terminates, and ${member.name} gets a new machine without this command`,
    unknown: `whether ${member.name} serves again`,
    next: `\`${formatCliCommand("verify")}\`. Another \`replace\` would replace the new machine too, once that serves`,
  });
  printProgress(`${member.name}: ${old} terminates`);
  await waitUntilMemberServes(selected, seconds, { old, isVerified: found.areOthersHealthy });
  return exitCodes.ok;
}

export async function runRestartCommand(
  wanted: string,
  seconds: number,
  confirmation: OperatorConfirmation,
): Promise<number> {
  const selected = await selectMember(wanted);
  const { cluster, member } = selected;
  confirmation.check(cluster);
  const found = await selected.examine();
  printProgress(
    `${member.name} (${describeMemberCondition(found)}) restarts its etcd, and keeps its machine and data`,
  );
  printProgress(`while it restarts, ${found.rest}`);
  if (!(await confirmation.ask(cluster, "restart it"))) return exitCodes.notConfirmed;
  setInterruptionReport({
    known: `${member.name} keeps its machine and data, and a restart that has begun goes on`,
    unknown: "whether its etcd has restarted",
    next: `\`${formatCliCommand("events")}\` lists the restart once it is done, and \`${formatCliCommand("verify")}\` checks the members`,
  });
  const { refusal } = await callAgent(selected.session, selected.member.name, "restart", {});
  if (refusal !== undefined)
    throw new CommandRefusedError(`${member.name} was not restarted: ${refusal}`);
  setInterruptionReport({
    known: `${member.name} has restarted its etcd`,
    unknown: "whether it serves again",
    next: `\`${formatCliCommand("verify")}\``,
  });
  if (found.isDispensable || found.areOthersHealthy) {
    await waitUntilMemberServes(selected, seconds, { isVerified: found.areOthersHealthy });
  } else {
    printResult(
      `${member.name}: restarted; \`${formatCliCommand("status")}\` shows whether it has a quorum`,
    );
  }
  return exitCodes.ok;
}

export async function runMoveLeaderCommand(wanted: string): Promise<number> {
  const selected = await selectMember(wanted);
  const { from = "", refusal } = await callAgent(
    selected.session,
    selected.member.name,
    "move-leader",
    {},
  );
  const { name } = selected.member;
  if (refusal !== undefined)
    throw new CommandRefusedError(`leadership was not moved to ${name}: ${refusal}`);
  printResult(
    from === name ? `${name} is the leader already` : `${name} has taken over from ${from}`,
  );
  return exitCodes.ok;
}
