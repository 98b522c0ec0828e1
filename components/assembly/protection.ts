/**
 * The last step of a run: records the cluster's layout for the next run, and protects the cluster
 * from replacement and deletion.
 */

import * as pulumi from "@pulumi/pulumi";

import type { ClusterMembers } from "../resources/members.ts";
import { DeletionProtection, ReplacementGuard } from "../guards/replacements.ts";
import { flattenSettings, omitSecrets } from "../plan/settings/flatten.ts";
import type { ClusterContext } from "./context.ts";
import type { ClusterInfrastructure } from "./foundation.ts";

/** Call this only after all parts are constructed, so that the protection covers every resource. */
export function protectCluster(
  { args, options, transition, records }: ClusterContext,
  { network, bucket }: ClusterInfrastructure,
  nodes: ClusterMembers,
  replacements: ReplacementGuard,
): void {
  const { deletionProtection } = options;
  const { lastCompletedMemberNames } = transition.allowed;
  records.recordCompletedRun(
    transition.allowed,
    nodes,
    replacements.listRegistrationsAfter(network.subnets),
    omitSecrets(flattenSettings(args, options)),
  );
  // Check replacements in an `apply` of their own: replaced resources have unknown ids in a
  // preview, and Pulumi skips `apply` on unknown values.
  const checkReplacements = replacements.createCheck();
  const intact = lastCompletedMemberNames.apply(checkReplacements);
  new DeletionProtection(
    records.innermost,
    {
      enabled: deletionProtection,
      foundation: pulumi
        .all([network.vpcId, bucket.keyArn, bucket.bucketArn, intact])
        .apply(([vpcId, keyArn, bucketArn]) => ({ vpcId, keyArn, bucketArn })),
      everything: replacements.listResourcesAfter(network.subnets),
    },
    records.places,
  );
}
