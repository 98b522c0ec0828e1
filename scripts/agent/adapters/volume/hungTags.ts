/** What a member's machines tell their successors about a volume that hangs. It is in the volume's tags, because its content cannot be read. */

import { abandonedBy, hungOnTag, identityTags } from "../../../../components/contract/tags.ts";
import type { AwsClients } from "../aws/clients.ts";

/** The machine on which the volume hung last, if any. */
export async function hungOn(clients: AwsClients, volumeId: string): Promise<string | undefined> {
  const { DescribeVolumesCommand } = await import("../aws/sdk/ec2.ts");
  const ec2 = await clients.ec2();
  const { Volumes } = await ec2.send(new DescribeVolumesCommand({ VolumeIds: [volumeId] }));
  return Volumes?.[0]?.Tags?.find(({ Key }) => Key === hungOnTag)?.Value;
}

async function tag(
  clients: AwsClients,
  volumeId: string,
  Key: string,
  Value: string,
): Promise<void> {
  const { CreateTagsCommand } = await import("../aws/sdk/ec2.ts");
  const ec2 = await clients.ec2();
  await ec2.send(new CreateTagsCommand({ Resources: [volumeId], Tags: [{ Key, Value }] }));
}

/** Notes that the volume hangs on this machine. */
export async function markHung(
  clients: AwsClients,
  volumeId: string,
  instanceId: string,
): Promise<void> {
  await tag(clients, volumeId, hungOnTag, instanceId);
}

/** Gives the volume up. It stays, but is no longer the member's: its role may not even attach it. */
export async function abandon(
  clients: AwsClients,
  volumeId: string,
  member: string,
): Promise<void> {
  await tag(clients, volumeId, identityTags.member, abandonedBy(member));
}
