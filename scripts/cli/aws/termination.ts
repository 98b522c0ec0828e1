/** Terminates members' instances, and decides when that skips the operating system's shutdown. */

import { EC2 } from "@aws-sdk/client-ec2";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { printProgress } from "../terminal/output.ts";
import { progressReporter } from "../terminal/progress.ts";
import { getAwsApiConfig } from "./credentials.ts";

const statusCheckTimeoutMs = 5000;

/** A member's instance. Its id comes from Auto Scaling: a machine could report another's. */
export interface MemberInstance {
  readonly member: string;
  readonly instanceId: string;
  readonly doesVolumeHang: boolean;
}

/**
 * Whether EC2 would wait for a shutdown that cannot finish. Skipping it is a power cut, so a machine
 * that merely does not answer over SSH keeps it: that one may be serving. Never throws.
 */
export async function shouldSkipShutdown(instance: MemberInstance): Promise<boolean> {
  const { member, instanceId, doesVolumeHang } = instance;
  if (!doesVolumeHang && !(await hasFailedStatusCheck(instance))) return false;
  const because = doesVolumeHang ? "its volume hangs" : "it fails EC2's status checks";
  printProgress(`${member}: ${instanceId} is switched off without a shutdown, because ${because}`);
  return true;
}

async function hasFailedStatusCheck({ member, instanceId }: MemberInstance): Promise<boolean> {
  try {
    const { InstanceStatuses = [] } = await progressReporter.during(
      `${member}: waiting for AWS`,
      async () =>
        new EC2(getAwsApiConfig("quick")).describeInstanceStatus(
          { InstanceIds: [instanceId] },
          { abortSignal: AbortSignal.timeout(statusCheckTimeoutMs) },
        ),
    );
    return InstanceStatuses.flatMap((each) => [
      each.SystemStatus,
      each.InstanceStatus,
      each.AttachedEbsStatus,
    ]).some((check) => check?.Status === "impaired");
  } catch (error) {
    printProgress(
      `${member}: ${instanceId} gets a normal shutdown, because its status checks cannot be read: ${errorMessage(error)}`,
    );
    return false;
  }
}

export async function terminateInstance(instanceId: string, skipsShutdown: boolean): Promise<void> {
  const how = skipsShutdown ? { SkipOsShutdown: true } : {};
  await new EC2(getAwsApiConfig()).terminateInstances({ InstanceIds: [instanceId], ...how });
}
