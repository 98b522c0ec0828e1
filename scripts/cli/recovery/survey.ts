/** Queries each member's agent for the facts that a restore plan needs. */

import { checkMemberFenced } from "../aws/fencing.ts";
import type { SshSession } from "../remote/sshSession.ts";
import type { StackMember, ClusterStackOutputs } from "../stack/outputs.ts";
import type { MemberRestoreReport } from "./plan.ts";
import { AgentCallError, callAgent } from "../remote/agentCalls.ts";

async function queryRestoreReport(
  session: SshSession,
  member: StackMember,
): Promise<MemberRestoreReport> {
  const { name } = member;
  try {
    return { name, survey: await callAgent(session, name, "survey", {}), isFenced: false };
  } catch (error) {
    if (!(error instanceof AgentCallError)) throw error;
    return {
      name,
      survey: error.reason,
      isFenced: (await checkMemberFenced(member)) === undefined,
    };
  }
}

export async function queryRestoreReports({
  stack,
  session,
}: {
  readonly stack: ClusterStackOutputs;
  readonly session: SshSession;
}): Promise<MemberRestoreReport[]> {
  return Promise.all(stack.members.map(async (each) => queryRestoreReport(session, each)));
}
