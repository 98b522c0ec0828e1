/** EC2's calls about a member's volumes. Each throws if EC2 does not answer. */

import type { Volume, VolumeAttachment } from "@aws-sdk/client-ec2";

import {
  formatAbandonedVolumeTag,
  ownerTagKeys,
} from "../../../../components/contract/names/tags.ts";
import type { ClusterRecord } from "../../cluster/record.ts";
import type { AwsClients } from "../aws/clients.ts";

/** Whether EC2 has answered with one of these error codes. */
export function isEc2Error(error: unknown, ...codes: readonly string[]): boolean {
  return error instanceof Error && codes.includes(error.name);
}

/** Returns undefined if EC2 does not know the volume. */
export async function describeVolume(
  clients: AwsClients,
  volumeId: string,
): Promise<Volume | undefined> {
  const { DescribeVolumesCommand } = await import("../aws/sdk/ec2.ts");
  const ec2 = await clients.ec2();
  try {
    return (await ec2.send(new DescribeVolumesCommand({ VolumeIds: [volumeId] }))).Volumes?.[0];
  } catch (error) {
    if (isEc2Error(error, "InvalidVolume.NotFound")) return undefined;
    throw error;
  }
}

/** The volumes that match all filters, given as name and value. */
export async function listVolumes(
  clients: AwsClients,
  filters: Readonly<Record<string, string>>,
): Promise<Volume[]> {
  const { DescribeVolumesCommand } = await import("../aws/sdk/ec2.ts");
  const ec2 = await clients.ec2();
  const Filters = Object.entries(filters).map(([Name, value]) => ({ Name, Values: [value] }));
  return (await ec2.send(new DescribeVolumesCommand({ Filters }))).Volumes ?? [];
}

/** Filters for the volumes that have a member's tags. */
export function buildMemberTagFilters(cluster: string, member: string): Record<string, string> {
  return { [`tag:${ownerTagKeys.cluster}`]: cluster, [`tag:${ownerTagKeys.member}`]: member };
}

/** Starts attaching a volume. */
export async function attachVolume(
  clients: AwsClients,
  input: { readonly VolumeId: string; readonly InstanceId: string; readonly Device: string },
): Promise<void> {
  const { AttachVolumeCommand } = await import("../aws/sdk/ec2.ts");
  await (await clients.ec2()).send(new AttachVolumeCommand(input));
}

/** Starts detaching a volume, unless that is under way. */
export async function detachVolume(
  clients: AwsClients,
  input: { readonly VolumeId: string; readonly InstanceId: string },
): Promise<void> {
  const { DetachVolumeCommand } = await import("../aws/sdk/ec2.ts");
  try {
    await (await clients.ec2()).send(new DetachVolumeCommand(input));
  } catch (error) {
    if (!isEc2Error(error, "IncorrectState")) throw error;
  }
}

/** Sets a volume's tags atomically. */
export async function tagVolume(
  clients: AwsClients,
  volumeId: string,
  tags: Readonly<Record<string, string>>,
): Promise<void> {
  const { CreateTagsCommand } = await import("../aws/sdk/ec2.ts");
  const Tags = Object.entries(tags).map(([Key, Value]) => ({ Key, Value }));
  await (await clients.ec2()).send(new CreateTagsCommand({ Resources: [volumeId], Tags }));
}

export function readVolumeTag(volume: Volume | undefined, key: string): string | undefined {
  return volume?.Tags?.find(({ Key }) => Key === key)?.Value;
}

/** The volume's attachment, including one that is still attaching or detaching. */
export function findAttachment(volume: Volume | undefined): VolumeAttachment | undefined {
  return volume?.Attachments?.find(({ State }) => State !== "detached");
}

/** EC2 lists a volume for a while after its deletion, and as `error` after its data is lost. */
export function isVolumeAlive({ State }: Volume): boolean {
  return State !== "deleting" && State !== "deleted" && State !== "error";
}

/** Whether the member or an operator has abandoned the volume. */
export function isVolumeAbandoned(volume: Volume | undefined, member: string): boolean {
  return readVolumeTag(volume, ownerTagKeys.member) === formatAbandonedVolumeTag(member);
}

/** The members of the roster whose volume EC2 does not list as usable. */
export async function listMembersWithLostVolume(
  clients: AwsClients,
  cluster: string,
  roster: ClusterRecord["roster"],
): Promise<string[]> {
  const volumes = await listVolumes(clients, { [`tag:${ownerTagKeys.cluster}`]: cluster });
  return roster
    .filter(({ name, volumeId }) => {
      const volume = volumes.find(({ VolumeId }) => VolumeId === volumeId);
      return volume === undefined || !isVolumeAlive(volume) || isVolumeAbandoned(volume, name);
    })
    .map(({ name }) => name);
}
