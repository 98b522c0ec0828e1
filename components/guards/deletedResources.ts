/** Tells a member's interface or group that was deleted by hand from one that a run replaces. */

import type * as pulumi from "@pulumi/pulumi";

import { buildPhysicalNames } from "../contract/names/names.ts";
import { ownerTagKeys } from "../contract/names/tags.ts";
import * as aws from "../engine/aws.ts";

/** Whether a member's resource of this Pulumi type is known to be gone, and held no data. */
export type DeletionLookup = (type: string, member: string) => Promise<boolean>;

export function createDeletionLookup(
  { clusterName, region }: { readonly clusterName: string; readonly region: string },
  parent: pulumi.Resource,
): DeletionLookup {
  const isDeleted: DeletionLookup = async (type, member) => {
    const tags = { [ownerTagKeys.cluster]: clusterName, [ownerTagKeys.member]: member };
    if (type === "aws:ec2/networkInterface:NetworkInterface") {
      return (await aws.ec2.getNetworkInterfaces({ tags }, { parent })).ids.length === 0;
    }
    if (type !== "aws:autoscaling/group:Group") return false;
    const name = buildPhysicalNames(clusterName, region).group(member);
    // A missing group is an error like any other, so EC2 must confirm that no machine is at stake.
    const [group, machines] = await Promise.all([
      aws.autoscaling.getGroup({ name }, { parent }).catch(() => undefined),
      aws.ec2.getInstances({ instanceTags: tags }, { parent }),
    ]);
    return group === undefined && machines.ids.length === 0;
  };
  return (type, member) => isDeleted(type, member).catch(() => false);
}
