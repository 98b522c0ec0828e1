/** Gathers the facts about members from their agents, and from AWS if those do not answer. */

import { SshSession } from "../remote/sshSession.ts";
import {
  getClusterName,
  hasSshAccess,
  type ClusterStackOutputs,
  type StackMember,
} from "../stack/outputs.ts";
import type { MemberStatusWithInstance } from "./diagnosis.ts";
import { queryMemberStatus, queryGroupInstance } from "./members.ts";

/** Needs no more than a viewer's login, and reads the members' metrics if there is none. */
export async function gatherStatusesBySshOrMetrics(
  stack: ClusterStackOutputs,
): Promise<MemberStatusWithInstance[]> {
  if (!hasSshAccess(stack)) {
    const { gatherStatusesFromMetrics } = await import("./metrics.ts");
    return gatherStatusesFromMetrics(getClusterName(stack), stack.members);
  }
  const session = new SshSession(stack, "viewer");
  return session.withSharedBastion(async () => gatherMemberStatuses(session, stack.members));
}

export async function gatherMemberStatuses(
  session: SshSession,
  members: readonly StackMember[],
): Promise<MemberStatusWithInstance[]> {
  return Promise.all(members.map(async (member) => gatherMemberStatus(session, member)));
}

async function gatherMemberStatus(
  session: SshSession,
  member: StackMember,
): Promise<MemberStatusWithInstance> {
  const row = await queryMemberStatus(session, member);
  if (row.instanceId !== null) return row;
  const machine = await queryGroupInstance(member.groupName);
  if (machine.instanceId === undefined || row.contact !== "noSsh") return { ...row, ...machine };
  const { readInstanceBootStatus } = await import("../aws/console.ts");
  const { state, boot } = await readInstanceBootStatus(machine.instanceId);
  return { ...row, ...machine, machineState: state, boot };
}
