/**
 * Creates the resources that belong to none of the five parts: the KMS key, the bucket's replica
 * and the security groups.
 */

import type * as pulumi from "@pulumi/pulumi";

import type { LoadBalancerResources } from "../resources/loadBalancer.ts";
import type { BucketResources } from "../resources/backupBucket.ts";
import { BackupBucketReplica, type BackupBucketReplicaArgs } from "../resources/backupCopy.ts";
import { ClusterKmsKey } from "../resources/clusterKey.ts";
import { Firewall } from "../resources/firewall.ts";
import type { NetworkResources } from "../resources/network.ts";
import type { EarlyOptions } from "../plan/settings/lateValues.ts";
import type { CertificateIssuer } from "../resources/tlsAuthority.ts";
import type { AwsAccountInfo, ClusterContext, PartContext } from "./context.ts";

/** Creates the cluster's KMS key unless an existing one is configured. Returns the key's ARN. */
export function createKmsKey(
  name: string,
  { args, options, names, tags, partition, accountId }: PartContext & AwsAccountInfo,
  opts: pulumi.ComponentResourceOptions,
): pulumi.Output<string> {
  const { clusterName, region, deletionProtection, spot } = options;
  return new ClusterKmsKey(
    `${name}-key`,
    {
      clusterName,
      alias: names.keyAlias,
      partition,
      accountId,
      deletionProtection,
      tags,
      alarmRegion: createsAlarmTopic(options) ? region : undefined,
      existing: args.kmsKeyArn,
      region,
      spot,
    },
    opts,
  ).arn;
}

/** Replicates the bucket if `backup.secondRegion` or `backup.copyTo` is set. */
export function createBucketReplica(
  { name, options, late, tags, inside, partition, accountId }: ClusterContext,
  original: BackupBucketReplicaArgs["original"],
): BackupBucketReplica | undefined {
  const common = { options, late, original, keyArn: original.keyArn, partition, accountId, tags };
  return options.backup.hasCopy
    ? new BackupBucketReplica(`${name}-backup-copy`, common, inside)
    : undefined;
}

/** Whether the cluster creates its own SNS topic for alarms. */
function createsAlarmTopic({ monitoring }: EarlyOptions): boolean {
  return monitoring.enabled && monitoring.topicArn === undefined;
}

/**
 * Creates the security groups and their rules. Pass `balancerGroupId` if a standalone load balancer
 * already has a group, or false for a node group without a load balancer.
 */
export function createFirewall(
  context: ClusterContext,
  network: NetworkResources,
  balancerGroupId?: pulumi.Output<string> | false,
): Firewall {
  const { name, args, options, late, allowed, tags, inside } = context;
  const { region, clusterName, bastion } = options;
  return new Firewall(
    `${name}-firewall`,
    {
      region,
      clusterName,
      bastion,
      late,
      allowed,
      balancerGroupId,
      vpcId: network.vpcId,
      existingVpc: args.existingNetwork !== undefined,
      endpointSecurityGroupId: network.endpointSecurityGroupId,
      tags,
    },
    inside,
  );
}

/** The resources that must exist before any machine is launched. */
export interface ClusterInfrastructure {
  readonly network: NetworkResources;
  readonly bucket: BucketResources;
  readonly firewall: Firewall;
  readonly authority: CertificateIssuer;
  /** Undefined with `loadBalancer: false`. */
  readonly balancer: LoadBalancerResources | undefined;
}
