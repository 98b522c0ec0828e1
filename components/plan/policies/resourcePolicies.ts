/** The resource policies of the KMS key, the backup bucket and its replica. */

import { allowAlarmsToUseKey } from "./alarmPolicies.ts";
import { buildMachineDenials, type BucketOwner } from "./bucketDenials.ts";
import {
  buildPolicyDocument,
  type PolicyDocument,
  type PolicyScope,
  type PolicyStatement,
} from "./policyDocument.ts";

/** The key policy's statement that delegates access to the account's IAM policies. */
export function delegateKeyAccessToIam({
  partition,
  accountId,
}: Pick<PolicyScope, "partition" | "accountId">): PolicyStatement {
  return {
    Sid: "AccountDecidesByIam",
    Effect: "Allow",
    Principal: { AWS: `arn:${partition}:iam::${accountId}:root` },
    Action: "kms:*",
    Resource: "*",
  };
}

/**
 * Machines use the KMS key through their IAM roles. The service-linked roles of Auto Scaling and
 * Spot must be admitted here, because they launch machines with encrypted root volumes and their
 * own policies do not mention KMS.
 */
export function buildKmsKeyPolicy(
  scope: Pick<PolicyScope, "partition" | "accountId">,
  alarmScope?: Pick<PolicyScope, "region" | "cluster">,
  spot = false,
): PolicyDocument {
  // The service-linked roles are matched by a condition, because KMS refuses a principal that does
  // not exist, and a new account has no such role yet.
  const serviceRole = (path: string): string =>
    `arn:${scope.partition}:iam::${scope.accountId}:role/aws-service-role/${path}`;
  const groups = serviceRole("autoscaling.amazonaws.com/AWSServiceRoleForAutoScaling");
  const spotRequests = serviceRole("spot.amazonaws.com/AWSServiceRoleForEC2Spot");
  const scaling = {
    StringEquals: { "kms:CallerAccount": scope.accountId },
    ArnEquals: { "aws:PrincipalArn": spot ? [groups, spotRequests] : groups },
  };
  return buildPolicyDocument(
    delegateKeyAccessToIam(scope),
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
    ...(alarmScope === undefined ? [] : [allowAlarmsToUseKey({ ...scope, ...alarmScope })]),
  );
}

/** The replica bucket requires TLS, and forbids deleting anything under control/. */
export function buildReplicaBucketPolicy(bucketArn: string): PolicyDocument {
  return buildPolicyDocument(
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

/**
 * The backup bucket requires TLS, forbids deletions under control/, and requires writes there to be
 * conditional.
 */
export function buildBackupBucketPolicy(bucketArn: string, owner: BucketOwner): PolicyDocument {
  return buildPolicyDocument(
    ...buildReplicaBucketPolicy(bucketArn).Statement,
    {
      // Denies a put with neither If-Match nor If-None-Match. Parts of a multipart upload are exempt,
      // because only its completion can carry a condition.
      Sid: "WritesUnderControlAreConditional",
      Effect: "Deny",
      Principal: "*",
      Action: "s3:PutObject",
      Resource: `${bucketArn}/control/*`,
      Condition: {
        Null: { "s3:if-match": "true", "s3:if-none-match": "true" },
        Bool: { "s3:ObjectCreationOperation": "true" },
      },
    },
    ...buildMachineDenials(bucketArn, owner),
  );
}
