/** Replaces a lost volume. */

import { createHash } from "node:crypto";

import type { MemberConfig } from "../../../../components/contract/stored/memberConfig.ts";
import { ownerTagKeys } from "../../../../components/contract/names/tags.ts";
import type { AwsClients } from "../aws/clients.ts";
import { recordEventIfChanged } from "../machine/eventSpool.ts";
import { withFailpoints } from "../os/failpoint.ts";
import { writeFileDurably } from "../os/files.ts";
import { logLine } from "../os/log.ts";
import { paths } from "../os/paths.ts";

/**
 * Creates a replacement for a lost volume, exactly once: the client token makes a repeated request
 * return the same volume, and a later machine finds it by its tags. The roster lists the volume
 * once the member joins with it.
 */
export async function createReplacementVolume(
  clients: AwsClients,
  { cluster, member, zone, volume, tags = {} }: MemberConfig,
  { volumeId: lost, instanceId }: { readonly volumeId: string; readonly instanceId: string },
): Promise<void> {
  const { CreateVolumeCommand } = await import("../aws/sdk/ec2.ts");
  const ec2 = await clients.ec2();
  logLine(`${lost} is lost: creating a replacement volume for ${member}`);
  const created = await withFailpoints("createVolume:create", () =>
    ec2.send(
      new CreateVolumeCommand({
        AvailabilityZone: zone,
        VolumeType: "gp3",
        Size: volume.sizeGiB,
        Iops: volume.iops,
        Throughput: volume.throughputMiBps,
        Encrypted: true,
        KmsKeyId: volume.kmsKeyArn,
        ClientToken: createHash("sha256")
          .update([cluster, member, lost, instanceId].join(" "))
          .digest("hex"),
        TagSpecifications: [
          {
            ResourceType: "volume",
            Tags: [
              ...Object.entries(tags).map(([Key, Value]) => ({ Key, Value })),
              { Key: ownerTagKeys.cluster, Value: cluster },
              { Key: ownerTagKeys.member, Value: member },
              { Key: "Name", Value: `${cluster}-${member}` },
            ],
          },
        ],
      }),
    ),
  );
  const volumeId = created.VolumeId;
  if (volumeId === undefined) {
    throw new Error("EC2 created a volume, but returned no id");
  }
  logLine(`created ${volumeId}`);
  await recordEventIfChanged("newVolume", ["volume", `${lost} is lost; created ${volumeId}`]);
  await withFailpoints("createVolume:note", () =>
    writeFileDurably(paths.volume, `${volumeId}\n`, { mode: 0o644 }),
  );
}
