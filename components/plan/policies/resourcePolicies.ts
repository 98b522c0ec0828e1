/** The policies of the key and the buckets. */

import { keyForAlarms } from "./alarmPolicies.ts";
import { policy, type PolicyDocument, type Scope, type Statement } from "./policyDocument.ts";

/** The part of a key's policy that leaves it to IAM who may use the key. */
export function accountDecides({
  partition,
  accountId,
}: Pick<Scope, "partition" | "accountId">): Statement {
  return {
    Sid: "AccountDecidesByIam",
    Effect: "Allow",
    Principal: { AWS: `arn:${partition}:iam::${accountId}:root` },
    Action: "kms:*",
    Resource: "*",
  };
}

/**
 * The key's policy. Machines use the key through their roles. The auto scaling service must be admitted here, because it launches machines
 * with encrypted root disks under its service-linked role, whose own policy does not mention KMS. Spot instances are launched by another
 * such role.
 */
export function keyPolicy(
  scope: Pick<Scope, "partition" | "accountId">,
  alarmsOf?: Pick<Scope, "region" | "cluster">,
  spot = false,
): PolicyDocument {
  // As a condition instead of a principal: KMS refuses a principal that does not exist, and an account that never had an auto scaling group
  // has no such role yet.
  const serviceRole = (path: string): string =>
    `arn:${scope.partition}:iam::${scope.accountId}:role/aws-service-role/${path}`;
  const groups = serviceRole("autoscaling.amazonaws.com/AWSServiceRoleForAutoScaling");
  const spotRequests = serviceRole("spot.amazonaws.com/AWSServiceRoleForEC2Spot");
  const scaling = {
    StringEquals: { "kms:CallerAccount": scope.accountId },
    ArnEquals: { "aws:PrincipalArn": spot ? [groups, spotRequests] : groups },
  };
  return policy(
    accountDecides(scope),
    {
      Sid: "AutoScalingLaunchesEncrypted",
      Effect: "Allow",
      Principal: { AWS: "*" },
      Action: [
        "kms:Decrypt",
        "kms:DescribeKey",
        "kms:Encrypt",
        "kms:GenerateDataKey",
        "kms:GenerateDataKeyWithoutPlaintext",
        "kms:ReEncryptFrom",
        "kms:ReEncryptTo",
      ],
      Resource: "*",
      Condition: scaling,
    },
    {
      Sid: "AutoScalingGrantsToDisks",
      Effect: "Allow",
      Principal: { AWS: "*" },
      Action: "kms:CreateGrant",
      Resource: "*",
      Condition: { ...scaling, Bool: { "kms:GrantIsForAWSResource": "true" } },
    },
    ...(alarmsOf === undefined ? [] : [keyForAlarms({ ...scope, ...alarmsOf })]),
  );
}

/** Policy of the bucket's copy in another region: TLS only, and nothing under control/ can be deleted. */
export function copyBucketPolicy(bucketArn: string): PolicyDocument {
  return policy(
    {
      Sid: "TlsOnly",
      Effect: "Deny",
      Principal: "*",
      Action: "s3:*",
      Resource: [bucketArn, `${bucketArn}/*`],
      Condition: { Bool: { "aws:SecureTransport": "false" } },
    },
    {
      Sid: "NothingUnderControlIsDeleted",
      Effect: "Deny",
      Principal: "*",
      Action: ["s3:DeleteObject", "s3:DeleteObjectVersion"],
      Resource: `${bucketArn}/control/*`,
    },
  );
}

/** The bucket's policy: the same, and writes under control/ must be conditional. */
export function bucketPolicy(bucketArn: string): PolicyDocument {
  return policy(...copyBucketPolicy(bucketArn).Statement, {
    // Both absent: an unconditional put. Parts of a multipart upload cannot carry conditions; its completion must.
    Sid: "WritesUnderControlAreConditional",
    Effect: "Deny",
    Principal: "*",
    Action: "s3:PutObject",
    Resource: `${bucketArn}/control/*`,
    Condition: {
      Null: { "s3:if-match": "true", "s3:if-none-match": "true" },
      Bool: { "s3:ObjectCreationOperation": "true" },
    },
  });
}
