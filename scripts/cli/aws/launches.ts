/** Asks AWS whether the members' next machines could launch. A call that fails blocks nothing. */

import {
  AutoScalingClient,
  DescribeAutoScalingGroupsCommand,
  type LaunchTemplateSpecification,
} from "@aws-sdk/client-auto-scaling";
import {
  DescribeImagesCommand,
  DescribeLaunchTemplateVersionsCommand,
  EC2Client,
} from "@aws-sdk/client-ec2";
import { DescribeKeyCommand, KMSClient } from "@aws-sdk/client-kms";
import {
  buildImageQuery,
  hasAvailableImage,
  listBootObjectBlockers,
  listLaunchBlockers,
  type LaunchBlocker,
  type LaunchFacts,
} from "../../../components/contract/limits/launchBlockers.ts";
import type { StackMember } from "../stack/outputs.ts";
import { BootObjectCheck } from "./bootObjects.ts";
import { formatAwsCommand, getAwsClientConfig } from "./credentials.ts";

/** The time for all calls together. */
const timeoutMs = 8000;

/** By member; a member without a blocker is left out. */
export type LaunchBlockersByMember = Readonly<Record<string, readonly LaunchBlocker[]>>;

export async function readLaunchBlockers(
  members: readonly StackMember[],
  bucket?: string,
): Promise<LaunchBlockersByMember> {
  const limit = { abortSignal: AbortSignal.timeout(timeoutMs) };
  const AutoScalingGroupNames = members.map(({ groupName }) => groupName);
  const groups = await new AutoScalingClient(getAwsClientConfig("quick"))
    .send(new DescribeAutoScalingGroupsCommand({ AutoScalingGroupNames }), limit)
    .catch(() => undefined);
  const objects = bucket === undefined ? undefined : new BootObjectCheck(bucket, limit);
  const found = await Promise.all(
    members.map(async ({ name, groupName }) => {
      const group = groups?.AutoScalingGroups?.find(
        (each) => each.AutoScalingGroupName === groupName,
      );
      // A fenced member is meant to have no machine.
      if (group === undefined || group.DesiredCapacity === 0) return [];
      const suspendedProcesses = group.SuspendedProcesses?.flatMap(
        (each) => each.ProcessName ?? [],
      );
      const [template, unreadable = []] = await Promise.all([
        readTemplateFacts(group.LaunchTemplate ?? {}, limit).catch((error: unknown) => ({
          isTemplateDeleted:
            error instanceof Error && error.name === "InvalidLaunchTemplateId.NotFound",
        })),
        objects?.listUnreadable(name),
      ]);
      const blockers = [
        ...listLaunchBlockers({ groupName, suspendedProcesses, ...template }, formatAwsCommand),
        ...listBootObjectBlockers(bucket ?? "", unreadable, formatAwsCommand),
      ];
      return blockers.length === 0 ? [] : [[name, blockers] as const];
    }),
  );
  return Object.fromEntries(found.flat());
}

async function readTemplateFacts(
  { LaunchTemplateId, Version = "$Default" }: LaunchTemplateSpecification,
  limit: { readonly abortSignal: AbortSignal },
): Promise<Partial<LaunchFacts>> {
  const ec2 = new EC2Client(getAwsClientConfig("quick"));
  const { LaunchTemplateVersions = [] } = await ec2.send(
    new DescribeLaunchTemplateVersionsCommand({ LaunchTemplateId, Versions: [Version] }),
    limit,
  );
  const { ImageId = "", BlockDeviceMappings } = LaunchTemplateVersions[0]?.LaunchTemplateData ?? {};
  const keyArn = BlockDeviceMappings?.[0]?.Ebs?.KmsKeyId;
  const [images, key] = await Promise.all([
    // A template may also name a parameter that holds the image's id.
    ImageId.startsWith("ami-")
      ? ec2.send(new DescribeImagesCommand(buildImageQuery(ImageId)), limit).catch(() => undefined)
      : undefined,
    new KMSClient(getAwsClientConfig("quick"))
      .send(new DescribeKeyCommand({ KeyId: keyArn }), limit)
      .catch(() => undefined),
  ]);
  const isImageAvailable = images && hasAvailableImage(images);
  return { imageId: ImageId, isImageAvailable, keyArn, keyState: key?.KeyMetadata?.KeyState };
}
