/** Replicates the backup bucket to a second region, to another account, or to both. */

import * as pulumi from "@pulumi/pulumi";

import * as aws from "../engine/aws.ts";
import {
  delegateKeyAccessToIam,
  buildReplicaBucketPolicy,
} from "../plan/policies/resourcePolicies.ts";
import type { LateSettings } from "../guards/lateSettings.ts";
import type { BucketResources } from "./backupBucket.ts";
import { createKeyWithAlias } from "./clusterKey.ts";
import { replicatedKeyPrefixes } from "../contract/names/storage.ts";
import { ownerTagKeys } from "../contract/names/tags.ts";
import { createPrivateBucket, type PrivateBucket } from "./privateBucket.ts";
import { createRoleWithPolicy } from "./machineRole.ts";
import {
  buildReplicationRolePolicy,
  buildReplicationTrustPolicy,
  type ReplicationDestination,
} from "../plan/policies/replicationPolicies.ts";
import { buildReplicaLifecycleRules } from "../plan/bucketLifecycle.ts";
import { buildPhysicalNames } from "../contract/names/names.ts";
import type { EarlyOptions } from "../plan/settings/lateValues.ts";
import { buildPolicyDocument } from "../plan/policies/policyDocument.ts";
import type { InputTags } from "./tags.ts";

export interface BackupBucketReplicaArgs {
  options: EarlyOptions;
  late: LateSettings;
  /** The source bucket of the replication. */
  original: BucketResources;
  /** ARN of the KMS key that encrypts the source bucket. */
  keyArn: pulumi.Output<string>;
  partition: pulumi.Output<string>;
  accountId: pulumi.Output<string>;
  tags: InputTags;
}

/** Creates a bucket with its own KMS key, and with the original's lifecycle rules. */
function createRegionalCopy(
  name: string,
  secondRegion: string,
  { options, original, partition, accountId, tags }: BackupBucketReplicaArgs,
  parent: pulumi.Resource,
): PrivateBucket & { readonly destination: pulumi.Output<ReplicationDestination> } {
  const { clusterName, region, deletionProtection } = options;
  const names = buildPhysicalNames(clusterName, region);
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
    parent,
  );
  const copy = createPrivateBucket(
    regionalName,
    {
      bucketName: accountId.apply((id) => names.bucketCopy(id, secondRegion)),
      region: secondRegion,
      keyArn: copyKeyArn,
      bucketKeyEnabled: true,
      policy: buildReplicaBucketPolicy,
      lifecycleRules: original.removedMembers.apply((members) =>
        buildReplicaLifecycleRules(options.backup.keepDays, members),
      ),
      deletionProtection,
      tags,
    },
    parent,
  );
  // The name resolves once the bucket's access rules are in place.
  const bucketArn = pulumi.all([copy.bucketArn, copy.bucketName]).apply(([arn]) => arn);
  return { ...copy, destination: pulumi.output({ bucketArn, kmsKeyArn: copyKeyArn }) };
}

/**
 * Has S3 replicate everything that a recovery needs. Existing objects and deletions are not
 * replicated. A bucket has one replication configuration, so both copies share it and its role.
 */
export class BackupBucketReplica extends pulumi.ComponentResource {
  /** The bucket in the second region, if there is one. */
  readonly bucketName: pulumi.Output<string> | undefined;

  constructor(name: string, args: BackupBucketReplicaArgs, opts?: pulumi.ComponentResourceOptions) {
    super("etcd-cluster:index:BackupCopy", name, {}, opts);
    const { options, late, original, keyArn } = args;
    const { clusterName, region } = options;
    const { secondRegion, copyTo } = options.backup;
    const names = buildPhysicalNames(clusterName, region);
    // Add the region to the cluster tag, so that a same-named cluster in the second region is
    // not mistaken for the owner.
    const tags = { ...args.tags, [ownerTagKeys.cluster]: `${clusterName}/${region}` };
    const copy =
      secondRegion === undefined
        ? undefined
        : createRegionalCopy(name, secondRegion, { ...args, tags }, this);
    const foreign = copyTo && {
      bucketArn: late.readId("backup.copyTo.bucketArn"),
      kmsKeyArn: late.readId("backup.copyTo.kmsKeyArn"),
    };
    const destinations = [copy?.destination, foreign].filter((each) => each !== undefined);
    const prefixes = Object.entries(replicatedKeyPrefixes);
    const { role, policy: permissions } = createRoleWithPolicy(
      name,
      {
        roleName: names.role("backup-copy"),
        trust: pulumi.output(buildReplicationTrustPolicy()),
        policyName: "copy",
        policy: pulumi
          .output({ region, bucketArn: original.bucketArn, keyArn, destinations })
          .apply(buildReplicationRolePolicy),
        options,
        late,
        tags,
      },
      this,
    );
    new aws.s3.BucketReplicationConfig(
      name,
      {
        bucket: original.bucketName,
        role: role.arn,
        rules: destinations.flatMap(({ bucketArn, kmsKeyArn }, at) =>
          prefixes.map(([id, prefix], place) => ({
            id: at === 0 ? id : `${id}-${at + 1}`,
            priority: at * prefixes.length + place,
            status: "Enabled",
            filter: { prefix },
            // Do not replicate deletions: an object deleted in one bucket survives in the other.
            deleteMarkerReplication: { status: "Disabled" },
            sourceSelectionCriteria: { sseKmsEncryptedObjects: { status: "Enabled" } },
            destination: {
              bucket: bucketArn,
              encryptionConfiguration: { replicaKmsKeyId: kmsKeyArn },
            },
          })),
        ),
      },
      // S3 requires both buckets to be versioned before replication is configured.
      {
        parent: this,
        dependsOn: [permissions, original.versioning, ...(copy ? [copy.versioning] : [])],
      },
    );
    this.bucketName = copy?.bucketName;
    this.registerOutputs({ bucketName: this.bucketName });
  }
}
