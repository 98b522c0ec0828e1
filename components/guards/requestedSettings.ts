/** Collects the settings that the safety check compares with the previous run. */

import * as pulumi from "@pulumi/pulumi";

import type { ParsedArgs } from "../parsedArgs.ts";
import type { EarlyOptions } from "../plan/settings/lateValues.ts";
import type { VolumeCapacity } from "../plan/changes/lostVolumes.ts";
import type { ExistingCluster, PlacementSettings } from "../plan/changes/placement.ts";
import type { GuardedClusterSettings } from "../plan/changes/transition.ts";
import { ignoreNewSubnet } from "./unknownInputs.ts";

export interface RequestedSettings {
  /** Settings that are recorded for the next run. The etcd version is added later. */
  shape: Omit<GuardedClusterSettings, "etcdVersion">;
  /** Settings that determine the members' zones, subnets and addresses. */
  settings: PlacementSettings;
  volume: VolumeCapacity;
}

export function collectRequestedSettings(
  options: EarlyOptions,
  { kmsKeyArn, existingNetwork }: ParsedArgs,
  existing: Promise<ExistingCluster>,
): pulumi.Output<RequestedSettings> {
  const { clusterName, region, size, zones, memberAddresses, iamPath } = options;
  const { volumeSizeGiB, certificateAuthorities, instanceType } = options;
  const bastionInstanceType = options.bastion.create ? options.bastionInstanceType : "";
  const vpcCidr = existingNetwork === undefined ? options.vpcCidr : "";
  const subnetIds = existingNetwork?.subnets.map(
    ({ zone, privateSubnetId }) =>
      [zone, ignoreNewSubnet(zone, privateSubnetId, existing)] as const,
  );
  return pulumi.output({
    shape: {
      size,
      volumeSizeGiB,
      certificateAuthorities,
      rootAuthorities: options.rootAuthorities,
      vpcCidr,
      kmsKey: kmsKeyArn ?? "",
      instanceType,
      bastionInstanceType,
      sshKeyGeneration: options.sshKeyGeneration,
      ...(iamPath === "/" ? {} : { iamPath }),
    },
    settings: {
      clusterName,
      region,
      size,
      zones,
      memberAddresses,
      vpcCidr,
      vpcId: existingNetwork?.vpcId ?? "",
      subnetIds: Object.fromEntries(subnetIds ?? []),
      kmsKeyArn: kmsKeyArn ?? "",
      iamPath,
    },
    volume: {
      size: volumeSizeGiB,
      iops: options.volumeIops,
      throughput: options.volumeThroughputMiBps,
    },
  });
}
