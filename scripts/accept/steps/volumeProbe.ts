/**
 * Probes EBS with a new encrypted volume on the bastion: what it reads as, and how long each call
 * takes to have effect.
 */

import type { Filter } from "@aws-sdk/client-ec2";
import { ownerTagKeys } from "../../../components/contract/names/tags.ts";
import { measureSecondsUntil, startStopwatch } from "./clock.ts";
import { listMemberStatuses, type AcceptanceStepContext } from "./context.ts";
import { deleteVolumeWhenDetached, measureVolumeDeletionSeconds } from "./machines.ts";

const volumeWaitTimeoutSeconds = 600;

/** Classifies the first 4 MiB of a device; in random data, one byte in 256 is zero. */
const blankVolumeProbeScript = `
import sys
data = open(sys.argv[1], "rb").read(4 << 20)
zeros = data.count(0) / len(data)
print("zeros" if zeros == 1 else "noise" if zeros < 0.01 else "partly zeros")
`;

interface BastionInstance {
  readonly id: string;
  readonly zone: string | undefined;
  readonly vpcId: string;
  /** The bastion's private IP address. */
  readonly address: string;
}

export async function findBastionInstance({
  ec2,
  stack,
}: AcceptanceStepContext): Promise<BastionInstance> {
  const Filters = [
    { Name: `tag:${ownerTagKeys.cluster}`, Values: [stack.cluster] },
    { Name: "instance-state-name", Values: ["running"] },
  ];
  const { Reservations = [] } = await ec2.describeInstances({ Filters });
  const found = Reservations.flatMap(({ Instances = [] }) => Instances).find(
    ({ Tags = [] }) => !Tags.some(({ Key }) => Key === ownerTagKeys.member),
  );
  if (found?.InstanceId === undefined) throw new Error("the bastion is not running");
  const { InstanceId: id, VpcId: vpcId = "", PrivateIpAddress: address = "" } = found;
  return { id, zone: found.Placement?.AvailabilityZone, vpcId, address };
}

async function findVolumeByFilter({ ec2 }: AcceptanceStepContext, ...Filters: Filter[]) {
  return (await ec2.describeVolumes({ Filters })).Volumes?.[0];
}

/**
 * Creates, attaches, reads, detaches and deletes a volume, timing each. Returns what it read as.
 */
export async function probeVolumeLifecycle(context: AcceptanceStepContext): Promise<string> {
  const { ec2, stack, signal, recordAnswer } = context;
  const members = await listMemberStatuses(stack);
  const model = await findVolumeByFilter(context, {
    Name: "volume-id",
    Values: members.map(({ volumeId }) => volumeId),
  });
  const bastion = await findBastionInstance(context);
  const Tags = [
    { Key: ownerTagKeys.cluster, Value: stack.cluster },
    { Key: "Name", Value: `${stack.cluster}-blank` },
  ];
  const { VolumeId = "" } = await ec2.createVolume({
    AvailabilityZone: bastion.zone,
    Size: 1,
    VolumeType: "gp3",
    Encrypted: true,
    KmsKeyId: model?.KmsKeyId,
    TagSpecifications: [{ ResourceType: "volume", Tags }],
  });
  const sinceCreation = startStopwatch();
  const byId = { Name: "volume-id", Values: [VolumeId] };
  const byTag = { Name: "tag:Name", Values: [`${stack.cluster}-blank`] };
  const wait = (
    elapsed: () => number,
    what: string,
    query: () => Promise<unknown>,
  ): Promise<number> =>
    measureSecondsUntil(
      elapsed,
      `a new volume is ${what}`,
      volumeWaitTimeoutSeconds,
      signal,
      query,
    );
  recordAnswer(
    "volumeKnown",
    await wait(sinceCreation, "known", () => findVolumeByFilter(context, byId)),
  );
  recordAnswer(
    "tagKnown",
    await wait(sinceCreation, "known by its tag", () => findVolumeByFilter(context, byTag)),
  );
  const isFree = async () =>
    (await findVolumeByFilter(context, byId))?.State === "available" || undefined;
  recordAnswer("volumeMade", await wait(sinceCreation, "available", isFree));

  const { AttachTime } = await ec2.attachVolume({
    VolumeId,
    InstanceId: bastion.id,
    Device: "/dev/sdp",
  });
  const device = `/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_${VolumeId.replace("-", "")}`;
  // The machine reports when the device appeared, because each SSH call takes seconds. Both times
  // come from AWS's clock.
  const search = `for i in $(seq ${volumeWaitTimeoutSeconds * 5}); do [ -e "$0" ] && exec stat -c %.3Z "$0"; sleep 0.2; done; exit 1`;
  const appeared = Number(await stack.on("bastion", "sh", "-c", search, device));
  if (AttachTime !== undefined)
    recordAnswer("volumeAttached", appeared - AttachTime.getTime() / 1000);
  const read = await stack.on("bastion", "python3", "-c", blankVolumeProbeScript, device);

  await ec2.detachVolume({ VolumeId });
  recordAnswer("volumeDetached", await wait(startStopwatch(), "detached", isFree));
  await deleteVolumeWhenDetached(context, VolumeId);
  recordAnswer("volumeGone", await measureVolumeDeletionSeconds(context, VolumeId));
  return read;
}

/** Whether members' data volumes have an I/O scheduler. */
export async function probeIoScheduler({ stack }: AcceptanceStepContext): Promise<string> {
  const command = 'cat "/sys/dev/block/$(findmnt -rno MAJ:MIN /var/lib/etcd)/queue/scheduler"';
  return (await stack.on("m1", "sh", "-c", command)).includes("[none]") ? "no" : "yes";
}
