/**
 * Searches for what is left of a cluster: everything in EC2 by its tag, the rest by the names in
 * Pulumi's state.
 */

import { CloudWatch } from "@aws-sdk/client-cloudwatch";
import {
  getPendingOperations,
  getStateResources,
  type PulumiCheckpoint,
  type PulumiStateResource,
} from "../../cli/stack/deployment.ts";
import { orphanFindersByType, findClusterKmsKeys } from "../../cli/stateRepair/find.ts";
import { listTaggedResources } from "../../cli/aws/inventory.ts";
import { getEc2IdPrefix, type LeftoverResource } from "../leftovers.ts";
import { getProbeAlarmName } from "../settings.ts";
import type { AcceptanceStepContext } from "./context.ts";
import { getShellClientConfig } from "../../cli/aws/shellConfig.ts";

const metricAlarmType = "aws:cloudwatch/metricAlarm:MetricAlarm";

/**
 * Lists the resources in a checkpoint that can be looked up by name, pending creations included.
 */
export function listNamedResources(checkpoint: PulumiCheckpoint): PulumiStateResource[] {
  const begun = getPendingOperations(checkpoint).map(({ resource }) => resource);
  return [...getStateResources(checkpoint), ...begun].filter(
    ({ type, custom }) =>
      custom === true &&
      Object.hasOwn(orphanFindersByType, type) &&
      // Skip resources that are found by tag, or are deleted with their parent.
      !/^aws:(ec2|ebs)\/(?!launchTemplate|keyPair)|:(Key|Listener|Record|TopicSubscription)$/.test(
        type,
      ),
  );
}

export async function findLeftoverResources(
  { stack, ec2 }: Pick<AcceptanceStepContext, "stack" | "ec2">,
  named: readonly PulumiStateResource[],
): Promise<LeftoverResource[]> {
  const left: LeftoverResource[] = (await listTaggedResources(ec2, stack.cluster))
    .map(({ id }) => ({ type: getEc2IdPrefix(id), id }))
    // Launch templates are looked up by name, because their tags may outlive them.
    .filter(({ type }) => type !== "lt-");
  const trial = {
    urn: "",
    type: metricAlarmType,
    inputs: { name: getProbeAlarmName(stack.cluster) },
  };
  for (const wanted of [...named, trial]) {
    const ids =
      (await orphanFindersByType[wanted.type]?.({ wanted, tagged: [], known: new Set() })) ?? [];
    left.push(...ids.map((id) => ({ type: wanted.type, id })));
  }
  const keys = await findClusterKmsKeys(stack.cluster, new Set());
  left.push(...keys.map((id) => ({ type: "aws:kms/key:Key", id })));
  // Deduplicate: a resource with a pending operation is in Pulumi's state twice.
  return [...new Map(left.map((each) => [`${each.type} ${each.id}`, each])).values()];
}

type ResourceDeleter = (context: AcceptanceStepContext, id: string) => Promise<unknown>;

/**
 * Deletes what Pulumi may not know: resources that machines or the run created, and Auto Scaling
 * groups, which would replace terminated instances.
 */
const resourceDeletersByType: Readonly<Record<string, ResourceDeleter>> = {
  "aws:autoscaling/group:Group": ({ groups }, AutoScalingGroupName) =>
    groups.deleteAutoScalingGroup({ AutoScalingGroupName, ForceDelete: true }),
  "i-": ({ ec2 }, id) => ec2.terminateInstances({ InstanceIds: [id] }),
  "vol-": ({ ec2 }, VolumeId) => ec2.deleteVolume({ VolumeId }),
  [metricAlarmType]: ({ region }, name) =>
    new CloudWatch({ ...getShellClientConfig(), region }).deleteAlarms({ AlarmNames: [name] }),
};

/** Errors are ignored: a resource that is still in use is found again by the next search. */
export async function deleteUntrackedResources(
  context: AcceptanceStepContext,
  left: readonly LeftoverResource[],
): Promise<void> {
  for (const { type, id } of left)
    await resourceDeletersByType[type]?.(context, id).catch(() => undefined);
}
