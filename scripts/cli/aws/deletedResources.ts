/** Asks AWS whether a member has no machine because something was deleted by hand. */

import { AutoScalingClient, DescribeAutoScalingGroupsCommand } from "@aws-sdk/client-auto-scaling";
import {
  DescribeLaunchTemplateVersionsCommand,
  DescribeNetworkInterfacesCommand,
  EC2Client,
} from "@aws-sdk/client-ec2";
import { getAwsClientConfig } from "./credentials.ts";

export type DeletedResource = "group" | "launch template" | "network interface";

/** The time for all calls together. */
const timeoutMs = 5000;

const resourcesByErrorCode: Readonly<Record<string, DeletedResource>> = {
  "InvalidLaunchTemplateId.NotFound": "launch template",
  "InvalidNetworkInterfaceID.NotFound": "network interface",
};

/** Undefined if all exist, or if AWS does not say. */
export async function findDeletedResource(groupName: string): Promise<DeletedResource | undefined> {
  try {
    const config = getAwsClientConfig("quick");
    const limit = { abortSignal: AbortSignal.timeout(timeoutMs) };
    const { AutoScalingGroups: [group] = [] } = await new AutoScalingClient(config).send(
      new DescribeAutoScalingGroupsCommand({ AutoScalingGroupNames: [groupName] }),
      limit,
    );
    if (group === undefined) return "group";
    const { LaunchTemplateId, Version = "$Default" } = group.LaunchTemplate ?? {};
    const ec2 = new EC2Client(config);
    const { LaunchTemplateVersions: [template] = [] } = await ec2.send(
      new DescribeLaunchTemplateVersionsCommand({ LaunchTemplateId, Versions: [Version] }),
      limit,
    );
    const id = template?.LaunchTemplateData?.NetworkInterfaces?.[0]?.NetworkInterfaceId;
    if (id !== undefined) {
      await ec2.send(new DescribeNetworkInterfacesCommand({ NetworkInterfaceIds: [id] }), limit);
    }
    return undefined;
  } catch (error) {
    return error instanceof Error ? resourcesByErrorCode[error.name] : undefined;
  }
}
