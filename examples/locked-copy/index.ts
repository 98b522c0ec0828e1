/** A bucket with Object Lock and its own key, for `backup.copyTo` of a cluster in another account. */

import * as aws from "@pulumi/aws";
import * as pulumi from "@pulumi/pulumi";

import { buildBucketPolicy, buildKeyPolicy } from "./policies";

const config = new pulumi.Config();
const region = new pulumi.Config("aws").require("region");
// Without a source, the copy is sealed: nothing arrives, and nothing expires.
const sourceRoleArn = config.get("sourceRoleArn");
const days = config.getNumber("lockDays", { min: 1, max: 3650 }) ?? 30;
const protect = config.getBoolean("deletionProtection") ?? true;
// Even once the stack is unprotected, a destroy keeps the backups and the key that opens them.
const kept = { protect, retainOnDelete: protect };

const ownerArn = pulumi.interpolate`arn:${aws.getPartitionOutput().partition}:iam::${aws.getCallerIdentityOutput().accountId}:root`;
const key = new aws.kms.Key(
  "copy",
  {
    description: "locked copy of etcd's backups",
    enableKeyRotation: true,
    policy: ownerArn.apply((arn) => buildKeyPolicy(arn, region, sourceRoleArn)),
  },
  kept,
);

// Object Lock turns versioning on. A new bucket blocks public access, and owns all its objects.
const { bucket, arn } = new aws.s3.Bucket(
  "etcd-locked-copy",
  { objectLockEnabled: true, forceDestroy: !protect },
  // If locked objects make a destroy fail, the key that opens them must stay too.
  { ...kept, dependsOn: key },
);
const lock = new aws.s3.BucketObjectLockConfiguration(
  "copy",
  {
    bucket,
    rule: { defaultRetention: { mode: "COMPLIANCE", days } },
  },
  // The rule ends with the bucket, and stays if locked objects make a destroy fail.
  { retainOnDelete: true },
);
const encryption = { sseAlgorithm: "aws:kms", kmsMasterKeyId: key.arn };
new aws.s3.BucketServerSideEncryptionConfiguration("copy", {
  bucket,
  rules: [{ applyServerSideEncryptionByDefault: encryption, bucketKeyEnabled: true }],
});
new aws.s3.BucketPolicy(
  "copy",
  {
    bucket,
    policy: pulumi
      .all([arn, key.arn])
      .apply(([bucketArn, keyArn]) => buildBucketPolicy(bucketArn, keyArn, sourceRoleArn)),
  },
  { dependsOn: lock },
);

// Objects expire by age, never by a tag, which the cluster's account controls. A restore needs
// control/cluster.json and journal/<member>/leaders/ however old they are.
const logs = [1, 2, 3, 4, 5, 6, 7].flatMap((n) => [`journal/m${n}/g`, `journal/m${n}/recent/`]);
new aws.s3.BucketLifecycleConfiguration("copy", {
  bucket,
  rules: ["backups/", "control/sources/", ...logs].map((prefix) => ({
    id: prefix,
    status: sourceRoleArn === undefined ? "Disabled" : "Enabled",
    filter: { prefix },
    expiration: { days },
    noncurrentVersionExpiration: { noncurrentDays: 1 },
  })),
});

export const copyTo = { bucketArn: arn, kmsKeyArn: key.arn };
