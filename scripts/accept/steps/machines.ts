/** Terminates members' machines, and measures how long AWS takes to replace them. */

import { ownerTagKeys } from "../../../components/contract/names/tags.ts";
import { measureReplacementLaunches } from "../launches.ts";
import type { AwsQuestionName } from "../questions.ts";
import { measureSecondsUntil, startStopwatch, pollUntilDefined } from "./clock.ts";
import {
  listMemberStatuses,
  findLeaderAndFollower,
  waitForHealthyMembers,
  type AcceptanceStepContext,
  type StatusOutputMember,
} from "./context.ts";

const awsWaitTimeoutSeconds = 1800;

/** Filters by the cluster's tag too: the id comes from a machine, which could name any instance. */
async function findClusterInstance({ ec2, stack }: AcceptanceStepContext, id: string) {
  const Filters = [
    // Use a filter, because InstanceIds fails for an id that EC2 no longer knows.
    { Name: "instance-id", Values: [id] },
    { Name: `tag:${ownerTagKeys.cluster}`, Values: [stack.cluster] },
  ];
  const { Reservations = [] } = await ec2.describeInstances({ Filters });
  return Reservations[0]?.Instances?.[0];
}

async function volumeExists({ ec2 }: AcceptanceStepContext, id: string): Promise<boolean> {
  const { Volumes = [] } = await ec2.describeVolumes({
    Filters: [{ Name: "volume-id", Values: [id] }],
  });
  return Volumes.some(({ State }) => State !== "deleted");
}

/** Deletes a volume as soon as AWS releases it. */
export async function deleteVolumeWhenDetached(
  context: AcceptanceStepContext,
  VolumeId: string,
): Promise<void> {
  await pollUntilDefined(
    `${VolumeId} is deleted`,
    awsWaitTimeoutSeconds,
    context.signal,
    async () => {
      try {
        await context.ec2.deleteVolume({ VolumeId });
        return true;
      } catch (error) {
        if (!(error instanceof Error) || !/InUse|NotFound/.test(error.name)) throw error;
        return error.name.endsWith("NotFound") ? true : undefined;
      }
    },
  );
}

/** Measures how long a deleted volume is still listed, which is its time in `deleting`. */
export function measureVolumeDeletionSeconds(
  context: AcceptanceStepContext,
  VolumeId: string,
): Promise<number> {
  return measureSecondsUntil(
    startStopwatch(),
    `${VolumeId} is gone`,
    awsWaitTimeoutSeconds,
    context.signal,
    async () => ((await volumeExists(context, VolumeId)) ? undefined : true),
  );
}

/**
 * Terminates a member's machine and waits for its replacement. Returns a stopwatch that was started
 * at the termination.
 */
async function terminateAndAwaitReplacement(
  context: AcceptanceStepContext,
  { name, instanceId }: StatusOutputMember,
  meanwhile: () => Promise<unknown>,
): Promise<() => number> {
  const { ec2, groups, stack, signal, recordAnswer } = context;
  if (instanceId === null) throw new Error(`${name} has no machine`);
  const interfaceId = (await findClusterInstance(context, instanceId))?.NetworkInterfaces?.[0]
    ?.NetworkInterfaceId;
  if (interfaceId === undefined) {
    throw new Error(
      `${name} reports that it is ${instanceId}, which is not a machine of ${stack.cluster}`,
    );
  }
  await ec2.terminateInstances({ InstanceIds: [instanceId] });
  const begun = new Date();
  const elapsed = startStopwatch();
  const terminatedAfter = await measureSecondsUntil(
    elapsed,
    `${name}'s machine is terminated`,
    awsWaitTimeoutSeconds,
    signal,
    async () => {
      const state = (await findClusterInstance(context, instanceId))?.State?.Name ?? "terminated";
      return state === "terminated" ? true : undefined;
    },
  );
  recordAnswer("machineEnded", terminatedAfter);
  const free = await measureSecondsUntil(
    elapsed,
    `${name}'s interface is free`,
    awsWaitTimeoutSeconds,
    signal,
    async () => {
      const { NetworkInterfaces: [found] = [] } = await ec2.describeNetworkInterfaces({
        NetworkInterfaceIds: [interfaceId],
      });
      // The replacement instance may have attached the interface already.
      return found?.Attachment?.InstanceId === instanceId ? undefined : true;
    },
  );
  recordAnswer("interfaceFree", free - terminatedAfter);
  await meanwhile();
  const launches = await pollUntilDefined(
    `${name} has another machine`,
    awsWaitTimeoutSeconds,
    signal,
    async () => {
      const { Activities = [] } = await groups.describeScalingActivities({
        AutoScalingGroupName: `${stack.cluster}-${name}`,
      });
      const found = measureReplacementLaunches(begun, Activities);
      return found.launched === undefined ? undefined : found;
    },
  );
  for (const [question, value] of Object.entries(launches))
    recordAnswer(question as AwsQuestionName, value);
  return elapsed;
}

/**
 * Terminates a follower's machine. The replacement has to be the same member, not an empty one with
 * its name.
 */
export async function runMachineLossStep(context: AcceptanceStepContext): Promise<void> {
  const { stack } = context;
  const { follower } = await findLeaderAndFollower(stack);
  const elapsed = await terminateAndAwaitReplacement(context, follower, () => Promise.resolve());
  await waitForHealthyMembers(stack);
  context.recordAnswer("memberBack", elapsed());
  const back = (await listMemberStatuses(stack)).find(({ name }) => name === follower.name);
  if (back?.memberId !== follower.memberId) {
    throw new Error(`${follower.name} has come back as another member, without its data`);
  }
}

/** Terminates a follower's machine, deletes its volume, and adopts the new volume into Pulumi. */
export async function runVolumeLossStep(context: AcceptanceStepContext): Promise<void> {
  const { stack } = context;
  const { follower } = await findLeaderAndFollower(stack);
  const elapsed = await terminateAndAwaitReplacement(context, follower, () =>
    deleteVolumeWhenDetached(context, follower.volumeId),
  );
  await waitForHealthyMembers(stack);
  context.recordAnswer("volumeReplaced", elapsed());
  context.recordAnswer("keyForVolumes", "yes");
  await stack.up();
}

/** Asks for a reboot as Debian's packages do. Auto Scaling must not replace the machine for it. */
export async function runRebootStep({ stack, signal }: AcceptanceStepContext): Promise<void> {
  const { name, instanceId } = (await findLeaderAndFollower(stack)).follower;
  const request = "/run/reboot-required";
  await stack.on(name, "touch", request);
  // The reboot empties /run. Until then the command fails, as it does while the machine is down.
  await pollUntilDefined(`${name} has rebooted`, awsWaitTimeoutSeconds, signal, () =>
    stack.on(name, "test", "!", "-e", request).catch(() => undefined),
  );
  await waitForHealthyMembers(stack);
  const back = (await listMemberStatuses(stack)).find((each) => each.name === name);
  if (back?.instanceId !== instanceId) {
    throw new Error(`${name}'s machine was replaced while it rebooted`);
  }
}
