/** The settings that the bucket and its copy have in common. */

import * as pulumi from "@pulumi/pulumi";

import * as aws from "../engine/aws.ts";
import { canonicalJson } from "../contract/canonicalJson.ts";
import type { PolicyDocument } from "../plan/policies/policyDocument.ts";
import { foundation } from "../guards/replacements.ts";
import type { GivenTags } from "./tags.ts";

/** What a locked bucket needs. */
export interface LockedBucketArgs {
  /** Name of the bucket. */
  bucketName: pulumi.Input<string>;
  /** Its region, if that is not the provider's. */
  region?: string;
  /** ARN of the key that encrypts what is stored. */
  keyArn: pulumi.Input<string>;
  /** The bucket's policy, by its ARN. */
  policy: (bucketArn: string) => PolicyDocument;
  lifecycleRules: aws.s3.BucketLifecycleConfigurationArgs["rules"];
  /** Keeps the bucket and what is in it when the stack is destroyed. */
  deletionProtection: boolean;
  /** What versioning waits for. */
  beforeVersioning?: pulumi.Output<pulumi.Resource[]>;
  tags: GivenTags;
}

/** A bucket with everything that locks it down. */
export interface LockedBucket {
  /** Name of the bucket. It resolves once all access rules are in place, so that nothing is stored earlier. */
  readonly bucketName: pulumi.Output<string>;
  /** ARN of the bucket. */
  readonly bucketArn: pulumi.Output<string>;
  /** Done when the bucket keeps versions. */
  readonly versioning: pulumi.Resource;
}

/** Creates a versioned and encrypted bucket that allows neither public access nor what its policy denies. */
export function lockedBucket(
  name: string,
  args: LockedBucketArgs,
  parent: pulumi.Resource,
): LockedBucket {
  // Destroying a stack must not delete the last copies of the data.
  const options = { parent, retainOnDelete: args.deletionProtection };
  const place = args.region === undefined ? {} : { region: args.region };
  const made = new aws.s3.Bucket(
    name,
    {
      bucket: args.bucketName,
      forceDestroy: !args.deletionProtection,
      ...place,
      tags: args.tags,
    },
    { ...options, ...foundation },
  );
  const bucket = { bucket: made.bucket, ...place };
  const access = new aws.s3.BucketPublicAccessBlock(
    `${name}-no-public-access`,
    {
      ...bucket,
      blockPublicAcls: true,
      blockPublicPolicy: true,
      ignorePublicAcls: true,
      restrictPublicBuckets: true,
    },
    options,
  );
  const ownership = new aws.s3.BucketOwnershipControls(
    `${name}-ownership`,
    { ...bucket, rule: { objectOwnership: "BucketOwnerEnforced" } },
    options,
  );
  const versioning = new aws.s3.BucketVersioning(
    `${name}-versioning`,
    { ...bucket, versioningConfiguration: { status: "Enabled" } },
    { ...options, dependsOn: args.beforeVersioning ?? [] },
  );
  const encryption = new aws.s3.BucketServerSideEncryptionConfiguration(
    `${name}-encryption`,
    {
      ...bucket,
      rules: [
        {
          applyServerSideEncryptionByDefault: {
            sseAlgorithm: "aws:kms",
            kmsMasterKeyId: args.keyArn,
          },
          bucketKeyEnabled: true,
        },
      ],
    },
    options,
  );
  const policy = new aws.s3.BucketPolicy(
    `${name}-policy`,
    { ...bucket, policy: made.arn.apply((arn) => canonicalJson(args.policy(arn))) },
    // S3 refuses a second change of a bucket's access settings while one is under way.
    { ...options, dependsOn: [access] },
  );
  new aws.s3.BucketLifecycleConfiguration(
    `${name}-lifecycle`,
    { ...bucket, rules: args.lifecycleRules },
    { ...options, dependsOn: [versioning] },
  );
  const guards = [access, ownership, encryption, policy];
  return {
    bucketName: pulumi.all(guards.map(({ id }) => id)).apply(() => made.bucket),
    bucketArn: made.arn,
    versioning,
  };
}
