/** Keeps an id that a preview does not know from showing the cluster as replaced. */

import * as pulumi from "@pulumi/pulumi";

import { applyEvenIfUnknown } from "../engine/knownValues.ts";
import type { ParsedArgs } from "../parsedArgs.ts";
import type { ExistingCluster } from "../plan/changes/placement.ts";
import { isUnresolvedValue } from "../plan/settings/schemas.ts";

/** What a cluster has recorded, or a standalone part, which has no members. */
type RecordedIds = {
  readonly [Key in "kmsKeyArn" | "members" | "network"]?: ExistingCluster[Key] | undefined;
};

/**
 * In a preview, puts the running cluster's ids in the place of unknown ones. These ids cannot
 * change, so the update either finds the same ones or is refused.
 */
export function assumeUnchangedIds(args: ParsedArgs, existing: Promise<RecordedIds>): ParsedArgs {
  const assume = (
    path: string,
    input: pulumi.Input<string>,
    select: (cluster: RecordedIds) => string | undefined,
  ): pulumi.Input<string> => {
    if (!pulumi.runtime.isDryRun() || !isUnresolvedValue(input)) return input;
    const readRecorded = async (): Promise<pulumi.Input<string>> => {
      const cluster = await existing;
      const recorded = cluster.members?.length === 0 ? undefined : select(cluster);
      if (!recorded) return input;
      await pulumi.log.warn(
        `${path} is not known yet, so this preview assumes that it stays the same. If it changes under a running cluster, the update is refused.`,
      );
      return recorded;
    };
    return applyEvenIfUnknown(pulumi.output({ input }), (known) =>
      known === undefined ? pulumi.output(readRecorded()) : known.input,
    );
  };
  const { kmsKeyArn, existingNetwork: given } = args;
  const existingNetwork = given && {
    vpcId: assume("existingNetwork.vpcId", given.vpcId, ({ network }) => network?.vpcId),
    subnets: given.subnets.map((subnet, index) => ({
      ...subnet,
      privateSubnetId: assume(
        `existingNetwork.subnets[${index}].privateSubnetId`,
        subnet.privateSubnetId,
        ({ network }) => network?.privateSubnetIds[subnet.zone],
      ),
    })),
  };
  return {
    ...args,
    ...(existingNetwork && { existingNetwork }),
    ...(kmsKeyArn !== undefined && {
      kmsKeyArn: assume("kmsKeyArn", kmsKeyArn, (cluster) => cluster.kmsKeyArn),
    }),
  };
}

/** The safety check compares a new zone's subnet with nothing, so a preview need not know it. */
export function ignoreNewSubnet(
  zone: string,
  subnetId: pulumi.Input<string>,
  existing: Promise<ExistingCluster>,
): pulumi.Input<string> {
  if (!pulumi.runtime.isDryRun()) return subnetId;
  return applyEvenIfUnknown(
    pulumi.output(subnetId),
    (known) =>
      known ??
      pulumi.output(
        existing.then(({ network }) => (zone in network.privateSubnetIds ? subnetId : "")),
      ),
  );
}
