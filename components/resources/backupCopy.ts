/** Copies the bucket to a second region. */

import * as pulumi from "@pulumi/pulumi";

import * as aws from "../engine/aws.ts";
import { accountDecides, copyBucketPolicy } from "../plan/policies/resourcePolicies.ts";
import type { BucketResources } from "./backupBucket.ts";
import { keyWithAlias } from "./clusterKey.ts";
import { recoveryPrefixes } from "../contract/storage.ts";
import { identityTags } from "../contract/tags.ts";
import { lockedBucket } from "./lockedBucket.ts";
import { roleWithPolicy } from "./machineRole.ts";
import { copyRolePolicy, copyTrustPolicy } from "../plan/policies/copyPolicies.ts";
import { copyLifecycleRules } from "../plan/lifecycle.ts";
import { physicalNames } from "../plan/names.ts";
import type { ResolvedOptions } from "../plan/settings/options.ts";
import { policy } from "../plan/policies/policyDocument.ts";
import type { GivenTags } from "./tags.ts";

/** What a BackupCopy needs. */
export interface BackupCopyArgs {
  options: ResolvedOptions;
  /** The region of the copy. */
  secondRegion: string;
  /** The bucket that is copied. */
  original: BucketResources;
  /** ARN of the key that encrypts the original. */
  keyArn: pulumi.Output<string>;
  partition: pulumi.Output<string>;
  accountId: pulumi.Output<string>;
  tags: GivenTags;
}

/**
 * A bucket in another region, with a key of its own, to which S3 copies everything that is needed to recover. What was stored before is not
 * copied. Deletions are not copied either: the copy has the same lifecycle rules.
 */
export class BackupCopy extends pulumi.ComponentResource {
  /** Name of the bucket. */
  readonly bucketName: pulumi.Output<string>;

  constructor(name: string, args: BackupCopyArgs, opts?: pulumi.ComponentResourceOptions) {
    super("etcd-cluster:index:BackupCopy", name, {}, opts);
    const { options, secondRegion, original, keyArn, partition, accountId } = args;
    const { clusterName, region, deletionProtection } = options;
    const names = physicalNames(clusterName, region);
    // A cluster of the same name in the second region must not be taken for the owner.
    const tags = { ...args.tags, [identityTags.cluster]: `${clusterName}/${region}` };
    // Named after the region, so that a new region creates a new copy. The old one is kept or deleted, not replaced.
    const placed = `${name}-${secondRegion}`;
    const copyKeyArn = keyWithAlias(
      placed,
      {
        partition,
        accountId,
        deletionProtection,
        tags,
        alias: names.copyKeyAlias,
        description: `etcd cluster ${clusterName} in ${region}: copy of its bucket`,
        keyRegion: secondRegion,
        policy: (account) => policy(accountDecides(account)),
      },
      this,
    );
    const copy = lockedBucket(
      placed,
      {
        bucketName: accountId.apply((id) => names.bucketCopy(id, secondRegion)),
        region: secondRegion,
        keyArn: copyKeyArn,
        policy: copyBucketPolicy,
        lifecycleRules: copyLifecycleRules(options.backup.keepDays),
        deletionProtection,
        tags,
      },
      this,
    );
    const { role, policy: permissions } = roleWithPolicy(
      name,
      {
        roleName: names.role("backup-copy"),
        trust: pulumi.output(copyTrustPolicy()),
        policyName: "copy",
        policy: pulumi
          .all([original.bucketArn, keyArn, copy.bucketArn, copyKeyArn])
          .apply(([bucketArn, ofOriginal, copyArn, ofCopy]) =>
            copyRolePolicy({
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
        rules: Object.entries(recoveryPrefixes).map(([id, prefix], priority) => ({
          id,
          priority,
          status: "Enabled",
          filter: { prefix },
          // What is deleted in one bucket stays in the other.
          deleteMarkerReplication: { status: "Disabled" },
          sourceSelectionCriteria: { sseKmsEncryptedObjects: { status: "Enabled" } },
          destination: {
            // S3 requires versioning on the copy before it is named here.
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
