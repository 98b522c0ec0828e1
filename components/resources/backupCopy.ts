/** Replicates the backup bucket to a second region. */

import * as pulumi from "@pulumi/pulumi";

import * as aws from "../engine/aws.ts";
import {
  delegateKeyAccessToIam,
  buildReplicaBucketPolicy,
} from "../plan/policies/resourcePolicies.ts";
import type { BucketResources } from "./backupBucket.ts";
import { createKeyWithAlias } from "./clusterKey.ts";
import { replicatedKeyPrefixes } from "../contract/storage.ts";
import { ownerTagKeys } from "../contract/tags.ts";
import { createPrivateBucket } from "./privateBucket.ts";
import { createRoleWithPolicy } from "./machineRole.ts";
import {
  buildReplicationRolePolicy,
  buildReplicationTrustPolicy,
} from "../plan/policies/replicationPolicies.ts";
import { buildReplicaLifecycleRules } from "../plan/bucketLifecycle.ts";
import { buildPhysicalNames } from "../contract/names.ts";
import type { ResolvedClusterOptions } from "../plan/settings/options.ts";
import { buildPolicyDocument } from "../plan/policies/policyDocument.ts";
import type { InputTags } from "./tags.ts";

export interface BackupBucketReplicaArgs {
  options: ResolvedClusterOptions;
  secondRegion: string;
  /** The source bucket of the replication. */
  original: BucketResources;
  /** ARN of the KMS key that encrypts the source bucket. */
  keyArn: pulumi.Output<string>;
  partition: pulumi.Output<string>;
  accountId: pulumi.Output<string>;
  tags: InputTags;
}

/**
 * A bucket in another region, with its own KMS key, to which S3 replicates everything that a
 * recovery needs. Existing objects and deletions are not replicated; the replica has the same
 * lifecycle rules instead.
 */
export class BackupBucketReplica extends pulumi.ComponentResource {
  readonly bucketName: pulumi.Output<string>;

  constructor(name: string, args: BackupBucketReplicaArgs, opts?: pulumi.ComponentResourceOptions) {
    super("etcd-cluster:index:BackupCopy", name, {}, opts);
    const { options, secondRegion, original, keyArn, partition, accountId } = args;
    const { clusterName, region, deletionProtection } = options;
    const names = buildPhysicalNames(clusterName, region);
    // Add the region to the cluster tag, so that a same-named cluster in the second region is
    // not mistaken for the owner.
    const tags = { ...args.tags, [ownerTagKeys.cluster]: `${clusterName}/${region}` };
    // Include the region in the name, so that changing the region creates a new replica. The old
    // one is retained or deleted, not replaced.
    const regionalName = `${name}-${secondRegion}`;
    const copyKeyArn = createKeyWithAlias(
      regionalName,
      {
        partition,
        accountId,
        deletionProtection,
        tags,
        alias: names.copyKeyAlias,
        description: `etcd cluster ${clusterName} in ${region}: copy of its bucket`,
        keyRegion: secondRegion,
        policy: (account) => buildPolicyDocument(delegateKeyAccessToIam(account)),
      },
      this,
    );
    const copy = createPrivateBucket(
      regionalName,
      {
        bucketName: accountId.apply((id) => names.bucketCopy(id, secondRegion)),
        region: secondRegion,
        keyArn: copyKeyArn,
        bucketKeyEnabled: true,
        policy: buildReplicaBucketPolicy,
        lifecycleRules: buildReplicaLifecycleRules(options.backup.keepDays),
        deletionProtection,
        tags,
      },
      this,
    );
    const { role, policy: permissions } = createRoleWithPolicy(
      name,
      {
        roleName: names.role("backup-copy"),
        trust: pulumi.output(buildReplicationTrustPolicy()),
        policyName: "copy",
        policy: pulumi
          .all([original.bucketArn, keyArn, copy.bucketArn, copyKeyArn])
          .apply(([bucketArn, ofOriginal, copyArn, ofCopy]) =>
            buildReplicationRolePolicy({
              region,
              bucketArn,
              keyArn: ofOriginal,
              secondRegion,
              copyArn,
              copyKeyArn: ofCopy,
            }),
          ),
        options,
        tags,
      },
      this,
    );
    new aws.s3.BucketReplicationConfig(
      name,
      {
        bucket: original.bucketName,
        role: role.arn,
        rules: Object.entries(replicatedKeyPrefixes).map(([id, prefix], priority) => ({
          id,
          priority,
          status: "Enabled",
          filter: { prefix },
          // Do not replicate deletions: an object deleted in one bucket survives in the other.
          deleteMarkerReplication: { status: "Disabled" },
          sourceSelectionCriteria: { sseKmsEncryptedObjects: { status: "Enabled" } },
          destination: {
            // Wait for the destination bucket: S3 requires it to be versioned before replication
            // is configured.
            bucket: pulumi.all([copy.bucketArn, copy.bucketName]).apply(([arn]) => arn),
            encryptionConfiguration: { replicaKmsKeyId: copyKeyArn },
          },
        })),
      },
      { parent: this, dependsOn: [permissions, original.versioning, copy.versioning] },
    );
    this.bucketName = copy.bucketName;
    this.registerOutputs({ bucketName: this.bucketName });
  }
}
