/**
 * The IAM policies of the members' and the bastion's roles. They have no wildcard actions, restrict
 * each action to its resource where AWS supports that, and never allow deleting from the bucket.
 */

import { backupExpiryTag, bucketKeys, thinnedBackupTag } from "../../contract/names/storage.ts";
import {
  formatAbandonedVolumeTag,
  hungAtTimeTagKey,
  hungOnInstanceTagKey,
  ownerTagKeys,
  metricNamespace,
} from "../../contract/names/tags.ts";
import {
  buildPolicyDocument,
  formatKmsViaService,
  type PolicyDocument,
  type PolicyScope,
  type PolicyStatement,
} from "./policyDocument.ts";
import { buildMachineSecretStatements, buildOwnSecretsCondition } from "./secretPolicies.ts";

/** What a member's IAM policy depends on. */
export interface MemberPolicyScope extends PolicyScope {
  readonly member: string;
  readonly zone: string;
  readonly bucketArn: string;
  readonly keyArn: string;
  /** Size of the member's data volume, which only ever grows. */
  readonly volumeSizeGiB: number;
  /** The keys of the user's tags that the member puts on its S3 objects. */
  readonly objectTags?: readonly string[];
  /** Whether the member uploads to the log archive. */
  readonly journal?: boolean;
}

/** Lets EC2 instances, and nothing else, assume a role. */
export function buildEc2TrustPolicy(): PolicyDocument {
  return buildPolicyDocument({
    Sid: "MachinesOnly",
    Effect: "Allow",
    Principal: { Service: "ec2.amazonaws.com" },
    Action: "sts:AssumeRole",
  });
}

function buildMemberBucketStatements(scope: MemberPolicyScope): PolicyStatement[] {
  const objectArn = (key: string): string => `${scope.bucketArn}/${key}`;
  const { member, objectTags = [] } = scope;
  const reports = [objectArn(bucketKeys.report(member)), objectArn(bucketKeys.freeSpace(member))];
  const created = [
    objectArn(`control/attestations/*/${member}.json`),
    objectArn(bucketKeys.source("*")),
    objectArn(bucketKeys.firstUse(member, "*")),
    objectArn(`${bucketKeys.backups(member)}*`),
    objectArn(`${bucketKeys.events(member)}*`),
    objectArn(`${bucketKeys.logs(member)}*`),
    // Without the log archive, a member still notes how far it has tagged its old log.
    objectArn(
      `${(scope.journal === true ? bucketKeys.journal : bucketKeys.markedArchive)(member)}*`,
    ),
  ];
  return [
    ...(objectTags.length === 0
      ? []
      : [
          {
            // Allows only the user's `objectTags`, never the tag that makes an object expire.
            Sid: "TagWhatItStores",
            Effect: "Allow",
            Action: "s3:PutObjectTagging",
            Resource: [
              objectArn(bucketKeys.approved(member)),
              objectArn(bucketKeys.record),
              ...reports,
              ...created,
            ],
            Condition: {
              Null: { "s3:RequestObjectTagKeys": "false" },
              "ForAllValues:StringEquals": { "s3:RequestObjectTagKeys": objectTags },
            },
          } as const,
        ]),
    {
      Sid: "ReadArtifactsAndState",
      Effect: "Allow",
      Action: "s3:GetObject",
      Resource: [
        objectArn(bucketKeys.artifact("*")),
        objectArn(bucketKeys.config(member, "*")),
        objectArn(bucketKeys.wanted(member)),
        objectArn(bucketKeys.approved(member)),
        objectArn("control/*"),
        objectArn("backups/*"),
        // The log archive stays readable after it is turned off, because members that are not
        // updated yet restore from it.
        objectArn("journal/*"),
      ],
    },
    {
      // Without s3:ListBucket, S3 answers 403 for a missing object, and the agent could not tell
      // "absent" from "denied". A prefix condition would not match a request for an object.
      Sid: "TellAbsentFromRefused",
      Effect: "Allow",
      Action: "s3:ListBucket",
      Resource: scope.bucketArn,
    },
    {
      // The agent lists the cluster record's versions, to tell a deleted record from one that never
      // existed.
      Sid: "SeeWhetherTheRecordEverWas",
      Effect: "Allow",
      Action: "s3:ListBucketVersions",
      Resource: scope.bucketArn,
      Condition: { StringLike: { "s3:prefix": "control/*" } },
    },
    {
      Sid: "MoveOwnApprovedPointer",
      Effect: "Allow",
      Action: "s3:PutObject",
      Resource: objectArn(bucketKeys.approved(member)),
    },
    {
      Sid: "CreateTheRecord",
      Effect: "Allow",
      Action: "s3:PutObject",
      Resource: objectArn(bucketKeys.record),
      Condition: { Null: { "s3:if-none-match": "false" } },
    },
    {
      Sid: "ChangeTheRecordAsRead",
      Effect: "Allow",
      Action: "s3:PutObject",
      Resource: objectArn(bucketKeys.record),
      Condition: { Null: { "s3:if-match": "false" } },
    },
    {
      // A member overwrites its own reports. The bucket policy requires those writes to be
      // conditional.
      Sid: "ReportForItself",
      Effect: "Allow",
      Action: "s3:PutObject",
      Resource: reports,
    },
    {
      Sid: "CreateOnly",
      Effect: "Allow",
      Action: "s3:PutObject",
      Resource: created,
      Condition: { Null: { "s3:if-none-match": "false" } },
    },
    {
      // The parts of a multipart upload cannot carry If-None-Match. The request that completes the
      // upload must still carry it.
      Sid: "UploadInParts",
      Effect: "Allow",
      Action: "s3:PutObject",
      Resource: [objectArn(bucketKeys.source("*")), objectArn(`${bucketKeys.backups(member)}*`)],
      Condition: { Bool: { "s3:ObjectCreationOperation": "false" } },
    },
    {
      // A member may tag its old backups and log, and any source, but not delete them; the bucket's
      // lifecycle rules do that days later.
      Sid: "LetOwnOldBackupsExpire",
      Effect: "Allow",
      Action: "s3:PutObjectTagging",
      Resource: [
        objectArn(`${bucketKeys.backups(member)}*`),
        objectArn(`${bucketKeys.lastingArchive(member)}*`),
        objectArn(bucketKeys.source("*")),
      ],
      Condition: {
        StringEquals: {
          [`s3:RequestObjectTag/${backupExpiryTag.key}`]: [
            backupExpiryTag.value,
            thinnedBackupTag.value,
          ],
        },
        "ForAllValues:StringEquals": {
          "s3:RequestObjectTagKeys":
            objectTags.length === 0 ? backupExpiryTag.key : [backupExpiryTag.key, ...objectTags],
        },
      },
    },
  ];
}

function buildMemberVolumeStatements(scope: MemberPolicyScope): PolicyStatement[] {
  const ec2 = `arn:${scope.partition}:ec2:${scope.region}:${scope.accountId}`;
  const ownTags = {
    [`aws:ResourceTag/${ownerTagKeys.cluster}`]: scope.cluster,
    [`aws:ResourceTag/${ownerTagKeys.member}`]: scope.member,
  };
  return [
    {
      // EC2's Describe actions have no resource-level permissions.
      Sid: "Look",
      Effect: "Allow",
      Action: ["ec2:DescribeImages", "ec2:DescribeVolumes"],
      Resource: "*",
      Condition: { StringEquals: { "aws:RequestedRegion": scope.region } },
    },
    {
      Sid: "AttachOwnVolume",
      Effect: "Allow",
      Action: ["ec2:AttachVolume", "ec2:DetachVolume"],
      Resource: `${ec2}:volume/*`,
      Condition: { StringEquals: ownTags },
    },
    {
      Sid: "AttachToOwnMachine",
      Effect: "Allow",
      Action: ["ec2:AttachVolume", "ec2:DetachVolume"],
      Resource: `${ec2}:instance/*`,
      Condition: { StringEquals: ownTags },
    },
    {
      // In a rolling update, each member terminates its own machine so that Auto Scaling replaces
      // it.
      Sid: "EndOwnMachine",
      Effect: "Allow",
      Action: "ec2:TerminateInstances",
      Resource: `${ec2}:instance/*`,
      Condition: { StringEquals: ownTags },
    },
    {
      // The agent creates a volume to replace a lost one; IAM limits its zone, type, key and tags.
      Sid: "CreateReplacementVolume",
      Effect: "Allow",
      Action: "ec2:CreateVolume",
      Resource: `${ec2}:volume/*`,
      Condition: {
        StringEquals: {
          [`aws:RequestTag/${ownerTagKeys.cluster}`]: scope.cluster,
          [`aws:RequestTag/${ownerTagKeys.member}`]: scope.member,
          "ec2:AvailabilityZone": scope.zone,
          "ec2:VolumeType": "gp3",
          "ec2:KmsKeyId": scope.keyArn,
        },
        Bool: { "ec2:Encrypted": "true" },
        // Limits the volume's size, because of cost and the region's quota. IAM cannot limit the
        // number of volumes.
        NumericLessThanEquals: { "ec2:VolumeSize": String(scope.volumeSizeGiB) },
      },
    },
    {
      // A member may tag its own volume as hung or abandoned, but cannot assign it to another
      // member.
      Sid: "MarkOwnHangingVolume",
      Effect: "Allow",
      Action: "ec2:CreateTags",
      Resource: `${ec2}:volume/*`,
      Condition: {
        StringEquals: ownTags,
        StringEqualsIfExists: {
          [`aws:RequestTag/${ownerTagKeys.member}`]: formatAbandonedVolumeTag(scope.member),
        },
        "ForAllValues:StringEquals": {
          "aws:TagKeys": [ownerTagKeys.member, hungOnInstanceTagKey, hungAtTimeTagKey],
        },
      },
    },
    {
      Sid: "TagReplacementVolumeAtCreation",
      Effect: "Allow",
      Action: "ec2:CreateTags",
      Resource: `${ec2}:volume/*`,
      Condition: {
        StringEquals: {
          "ec2:CreateAction": "CreateVolume",
          [`aws:RequestTag/${ownerTagKeys.cluster}`]: scope.cluster,
          [`aws:RequestTag/${ownerTagKeys.member}`]: scope.member,
        },
      },
    },
  ];
}

/** Allows decrypting with the cluster's KMS key, but only through the given AWS services. */
function allowDecryptViaServices(
  scope: PolicyScope,
  keyArn: string,
  owner: string,
  ...services: readonly string[]
): PolicyStatement {
  return {
    Sid: "DecryptThroughServices",
    Effect: "Allow",
    Action: "kms:Decrypt",
    Resource: keyArn,
    Condition: {
      StringEquals: {
        "kms:ViaService": services.map((name) => formatKmsViaService(name, scope.region)),
      },
      ...buildOwnSecretsCondition(scope, owner),
    },
  };
}

/**
 * A member's role reaches only its own volume, secrets and bucket prefixes, and may change the
 * cluster record only conditionally.
 */
export function buildMemberRolePolicy(scope: MemberPolicyScope): PolicyDocument {
  return buildPolicyDocument(
    ...buildMemberBucketStatements(scope),
    ...buildMachineSecretStatements(scope, scope.member),
    ...buildMemberVolumeStatements(scope),
    allowDecryptViaServices(scope, scope.keyArn, scope.member, "s3", "ssm"),
    {
      Sid: "EncryptObjects",
      Effect: "Allow",
      Action: "kms:GenerateDataKey",
      Resource: scope.keyArn,
      Condition: { StringEquals: { "kms:ViaService": formatKmsViaService("s3", scope.region) } },
    },
    {
      // CloudWatch has no resource-level permissions for metrics.
      Sid: "PublishMetrics",
      Effect: "Allow",
      Action: "cloudwatch:PutMetricData",
      Resource: "*",
      Condition: { StringEquals: { "cloudwatch:namespace": metricNamespace } },
    },
    {
      Sid: "OpenOwnEncryptedVolume",
      Effect: "Allow",
      Action: ["kms:DescribeKey", "kms:Decrypt", "kms:GenerateDataKeyWithoutPlaintext"],
      Resource: scope.keyArn,
      Condition: { StringEquals: { "kms:ViaService": formatKmsViaService("ec2", scope.region) } },
    },
    {
      // To attach an encrypted volume, EC2 creates a KMS grant on behalf of the attaching role.
      Sid: "GrantTheKeyToAttachedVolumes",
      Effect: "Allow",
      Action: "kms:CreateGrant",
      Resource: scope.keyArn,
      Condition: {
        Bool: { "kms:GrantIsForAWSResource": "true" },
        StringEquals: { "kms:ViaService": formatKmsViaService("ec2", scope.region) },
      },
    },
  );
}

/** The bastion may read its own SSH host key, and ask Auto Scaling why a member has no machine. */
export function buildBastionRolePolicy(
  scope: PolicyScope & { readonly keyArn: string },
): PolicyDocument {
  return buildPolicyDocument(
    ...buildMachineSecretStatements(scope, "bastion"),
    allowDecryptViaServices(scope, scope.keyArn, "bastion", "ssm"),
    {
      // Auto Scaling's Describe actions have no resource-level permissions.
      Sid: "SeeWhyNoMachineComes",
      Effect: "Allow",
      Action: ["autoscaling:DescribeAutoScalingGroups", "autoscaling:DescribeScalingActivities"],
      Resource: "*",
      Condition: { StringEquals: { "aws:RequestedRegion": scope.region } },
    },
  );
}
