/**
 * Fences members, and confirms that their instances are terminated. This uses the operator's own
 * credentials, because no machine may declare another one dead.
 */

import { AutoScaling, type AutoScalingGroup } from "@aws-sdk/client-auto-scaling";
import { EC2 } from "@aws-sdk/client-ec2";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { ownerTagKeys } from "../../../components/contract/names/tags.ts";
import type { StackMember } from "../stack/outputs.ts";
import { formatCliCommand, formatPulumiCommand } from "../stack/suggestedCommands.ts";
import { pollWithProgress, type PollResult } from "../terminal/poll.ts";
import { printProgress } from "../terminal/output.ts";
import { progressReporter } from "../terminal/progress.ts";
import { getAwsApiConfig } from "./credentials.ts";
import { findDeletedResource } from "./deletedResources.ts";
import { shouldSkipShutdown, terminateInstance } from "./termination.ts";

/** The state of a member's resources in AWS. */
export interface FencingFacts {
  /** The desired capacity of the member's Auto Scaling group. */
  readonly wanted: number;
  readonly machines: readonly string[];
  /** State of every instance with the member's tags. */
  readonly instances: readonly { readonly id: string; readonly state: string }[];
  /** Volumes with the member's tags that are attached, and not being detached. */
  readonly attached: readonly { readonly id: string; readonly to: string }[];
}

/** Why the member may still be running; undefined when it is fenced. */
export function explainNotFenced(facts: FencingFacts): string | undefined {
  if (facts.wanted !== 0)
    return `its group has the desired capacity ${facts.wanted}; \`etcd-cluster fence\` sets it to 0`;
  if (facts.machines.length > 0) return `its group still has ${facts.machines.join(", ")}`;
  const alive = facts.instances.find(({ state }) => state !== "terminated");
  if (alive !== undefined) return `${alive.id} is ${alive.state}, not terminated`;
  // A failed volume may never detach, but a terminated instance cannot write to it.
  const volume = facts.attached.find(({ to }) => !facts.instances.some(({ id }) => id === to));
  return volume === undefined ? undefined : `${volume.id} is still attached to ${volume.to}`;
}

/** Returns the member's Auto Scaling group and the cluster in its tag, or an error message. */
async function findMemberGroup({
  groupName,
}: StackMember): Promise<{ group: AutoScalingGroup; cluster: string } | string> {
  const groups = await new AutoScaling(getAwsApiConfig()).describeAutoScalingGroups({
    AutoScalingGroupNames: [groupName],
  });
  const group = groups.AutoScalingGroups?.[0];
  if (group === undefined) {
    return `there is no group ${groupName}; see \`${formatCliCommand("runbook", "something-was-deleted")}\``;
  }
  const cluster = group.Tags?.find(({ Key }) => Key === ownerTagKeys.cluster)?.Value;
  return cluster === undefined
    ? `its group has no tag ${ownerTagKeys.cluster}`
    : { group, cluster };
}

/** Reads the cluster's name from the tags of the members' groups; throws if they disagree. */
export async function readClusterNameTag(members: readonly StackMember[]): Promise<string> {
  const names = new Set<string>();
  for (const member of members) {
    const found = await findMemberGroup(member);
    if (typeof found === "string") throw new Error(`${member.name}: ${found}`);
    names.add(found.cluster);
  }
  const [name, ...others] = names;
  if (name === undefined) throw new Error("the stack has no members");
  if (others.length > 0) {
    throw new Error(`the members' groups belong to several clusters: ${[...names].join(", ")}`);
  }
  return name;
}

/** Queries AWS for why the member may still be running; undefined when it is fenced. */
export async function checkMemberFenced(member: StackMember): Promise<string | undefined> {
  const found = await findMemberGroup(member);
  if (typeof found === "string") return found;
  const { group, cluster } = found;
  const Filters = [
    { Name: `tag:${ownerTagKeys.cluster}`, Values: [cluster] },
    { Name: `tag:${ownerTagKeys.member}`, Values: [member.name] },
  ];
  const ec2 = new EC2(getAwsApiConfig());
  const { Reservations = [] } = await ec2.describeInstances({ Filters });
  const { Volumes = [] } = await ec2.describeVolumes({ Filters });
  return explainNotFenced({
    wanted: Math.max(group.DesiredCapacity ?? 0, group.MinSize ?? 0),
    machines: (group.Instances ?? []).map(({ InstanceId = "" }) => InstanceId),
    instances: Reservations.flatMap(({ Instances = [] }) => Instances).map((instance) => ({
      id: instance.InstanceId ?? "",
      state: instance.State?.Name ?? "unknown",
    })),
    attached: Volumes.flatMap(({ VolumeId = "", Attachments = [] }) =>
      Attachments.filter(({ State }) => State !== "detached" && State !== "detaching").map(
        ({ InstanceId }) => ({ id: VolumeId, to: InstanceId ?? "a machine" }),
      ),
    ),
  });
}

/** Sets the capacity of a member's Auto Scaling group, without waiting for the instances. */
async function setGroupCapacity(member: StackMember, count: 0 | 1): Promise<void> {
  try {
    const update = new AutoScaling(getAwsApiConfig()).updateAutoScalingGroup({
      AutoScalingGroupName: member.groupName,
      MinSize: count,
      MaxSize: 1,
      DesiredCapacity: count,
    });
    await progressReporter.during(`${member.name}: waiting for AWS`, async () => update);
  } catch (error) {
    const deleted = await findDeletedResource(member.groupName);
    if (deleted === undefined) throw error;
    const caution = deleted === "group" ? " first, because the new group is not fenced" : "";
    throw new Error(
      `${member.name}: its ${deleted} was deleted (${errorMessage(error)}). Run \`${formatPulumiCommand("up", "--refresh")}\`, then this command again; see \`${formatCliCommand("runbook", "something-was-deleted")}\`${caution}`,
      { cause: error },
    );
  }
}

/** Returns one message for each member that is not fenced yet. */
export async function listFencingProblems(members: readonly StackMember[]): Promise<string[]> {
  const problems = await Promise.all(
    members.map(async (member) => {
      const problem = await checkMemberFenced(member);
      return problem === undefined ? [] : [`${member.name}: ${problem}`];
    }),
  );
  return problems.flat();
}

/** Lets every call end before it throws, because an error ends the command at once. */
async function setGroupCapacities(members: readonly StackMember[], capacity: 0 | 1): Promise<void> {
  const calls = members.map((member) => setGroupCapacity(member, capacity));
  await Promise.allSettled(calls);
  await Promise.all(calls);
}

/** Lets the members' Auto Scaling groups launch instances again, without waiting for them. */
export async function unfenceMembers(members: readonly StackMember[]): Promise<void> {
  await setGroupCapacities(members, 1);
}

/** A report holds only for its instance: the member may have got another while a prompt was open. */
interface HangReport {
  readonly name: string;
  readonly instanceId: string | null;
}

/**
 * Terminates a fenced member's instance at once if it cannot shut down, because Auto Scaling would
 * wait for that. A failure only costs time.
 */
async function switchOffIfStuck(
  member: StackMember,
  hanging: readonly HangReport[],
): Promise<void> {
  try {
    const found = await findMemberGroup(member);
    if (typeof found === "string") throw new Error(found);
    const report = hanging.find(({ name }) => name === member.name);
    for (const { InstanceId: instanceId = "" } of found.group.Instances ?? []) {
      const doesVolumeHang = report?.instanceId === instanceId;
      const instance = { member: member.name, instanceId, doesVolumeHang };
      if (await shouldSkipShutdown(instance)) await terminateInstance(instanceId, true);
    }
  } catch (error) {
    printProgress(`${member.name}: leaving the termination to its group: ${errorMessage(error)}`);
  }
}

/**
 * Scales the members' groups to zero, and waits until their instances are terminated.
 *
 * @param hanging the members that report a volume that hangs
 */
export async function fenceMembers(
  members: readonly StackMember[],
  seconds: number,
  hanging: readonly HangReport[] = [],
): Promise<void> {
  await setGroupCapacities(members, 0);
  await Promise.all(members.map((each) => switchOffIfStuck(each, hanging)));
  const poll = async (): Promise<PollResult<true>> => {
    const left = await listFencingProblems(members);
    return left.length === 0 ? { done: true } : { still: left.join("; ") };
  };
  await pollWithProgress(
    poll,
    seconds,
    (still, elapsed) =>
      `not fenced after ${elapsed}: ${still}. To keep waiting: \`${formatCliCommand("fence", ...members.map(({ name }) => name))}\``,
  );
}
