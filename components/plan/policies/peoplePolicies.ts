/**
 * The IAM policies for people who run `etcd-cluster` without the state. Neither reads a parameter,
 * where the machines' keys are, or writes the cluster's description.
 */

import { cliEventWriter } from "../../contract/stored/events.ts";
import { buildPhysicalNames } from "../../contract/names/names.ts";
import { bucketKeys, dataKeyPatterns, thinnedBackupTag } from "../../contract/names/storage.ts";
import { formatAbandonedVolumeTag, ownerTagKeys } from "../../contract/names/tags.ts";
import {
  buildPolicyDocument,
  formatKmsViaService,
  type PolicyDocument,
  type PolicyScope,
  type PolicyStatement,
} from "./policyDocument.ts";

/** What the policies for people depend on. */
export interface PeoplePolicyScope extends PolicyScope {
  readonly bucketArn: string;
  readonly keyArn: string;
  /** The topic that the alarms notify; undefined without alarms. */
  readonly topicArn?: string | undefined;
}

const viewerKeyStatementId = "DecryptObjects";

/**
 * Allows using the KMS key for some objects only, so that a policy such as ReadOnlyAccess opens no
 * others. A Deny would also hit a role that has the operator's policy too. Earlier releases stored
 * objects with an S3 Bucket Key, for which S3 names only the bucket to KMS.
 */
function allowKeyViaS3(
  { region, bucketArn, keyArn }: PeoplePolicyScope,
  Sid: string,
  Action: PolicyStatement["Action"],
  keys: readonly string[],
): PolicyStatement {
  const objects = [bucketArn, ...keys.map((key) => `${bucketArn}/${key}`)];
  const Condition = {
    StringEquals: { "kms:ViaService": formatKmsViaService("s3", region) },
    StringLike: { "kms:EncryptionContext:aws:s3:arn": objects },
  };
  return { Sid, Effect: "Allow", Action, Resource: keyArn, Condition };
}

/**
 * Allows `status`, `alarms`, `events`, `backup list`, the dashboard and the look-ups of the alarms'
 * runbooks. It reads nothing that clients stored.
 */
export function buildViewerPolicy(scope: PeoplePolicyScope): PolicyDocument {
  const { partition, accountId, cluster, bucketArn, region, topicArn } = scope;
  const { dashboard, legacyDashboard } = buildPhysicalNames(cluster, region);
  const readable = [
    bucketKeys.description,
    // A pointer holds only the name of a desired state.
    bucketKeys.approved("*"),
    bucketKeys.wanted("*"),
    bucketKeys.record,
    bucketKeys.report("*"),
    `${bucketKeys.events("*")}*`,
  ];
  return buildPolicyDocument(
    {
      // Not all of control/: control/sources/ holds whole databases.
      Sid: "ReadDescriptionAndEvents",
      Effect: "Allow",
      Action: "s3:GetObject",
      Resource: readable.map((key) => `${bucketArn}/${key}`),
    },
    { Sid: "ListObjectNames", Effect: "Allow", Action: "s3:ListBucket", Resource: bucketArn },
    {
      Sid: "ListOverwrittenEvents",
      Effect: "Allow",
      Action: "s3:ListBucketVersions",
      Resource: bucketArn,
      Condition: { StringEquals: { "s3:prefix": bucketKeys.events(cliEventWriter) } },
    },
    {
      Sid: "ReadOverwrittenEvents",
      Effect: "Allow",
      Action: "s3:GetObjectVersion",
      Resource: `${bucketArn}/${bucketKeys.events(cliEventWriter)}*`,
    },
    allowKeyViaS3(scope, viewerKeyStatementId, "kms:Decrypt", readable),
    { Sid: "SeeKeyState", Effect: "Allow", Action: "kms:DescribeKey", Resource: scope.keyArn },
    ...(topicArn === undefined
      ? []
      : [
          {
            Sid: "CountSubscribers",
            Effect: "Allow",
            Action: "sns:GetTopicAttributes",
            Resource: topicArn,
          } as const,
        ]),
    {
      // These actions have no resource-level permissions, or, for alarms, none for a name prefix.
      Sid: "SeeMachinesAndMetrics",
      Effect: "Allow",
      Action: [
        "autoscaling:DescribeAutoScalingGroups",
        "autoscaling:DescribeScalingActivities",
        "cloudwatch:DescribeAlarms",
        "cloudwatch:GetMetricData",
        "cloudwatch:GetMetricStatistics",
        "cloudwatch:ListDashboards",
        "cloudwatch:ListMetrics",
        "ec2:DescribeImages",
        "ec2:DescribeInstances",
        "ec2:DescribeInstanceTypes",
        "ec2:DescribeLaunchTemplateVersions",
        "ec2:DescribeNetworkInterfaces",
        "ec2:DescribeVolumeStatus",
        "elasticloadbalancing:DescribeTargetGroups",
        "elasticloadbalancing:DescribeTargetHealth",
      ],
      Resource: "*",
      Condition: { StringEquals: { "aws:RequestedRegion": region } },
    },
    {
      Sid: "SeeDashboard",
      Effect: "Allow",
      Action: "cloudwatch:GetDashboard",
      Resource: [dashboard, legacyDashboard].map(
        (name) => `arn:${partition}:cloudwatch::${accountId}:dashboard/${name}`,
      ),
    },
  );
}

/** Adds what the other commands need: backups, fencing, and giving up machines and volumes. */
export function buildOperatorPolicy(scope: PeoplePolicyScope): PolicyDocument {
  const { partition, region, accountId, cluster } = scope;
  const objectArn = (key: string): string => `${scope.bucketArn}/${key}`;
  const arn = (service: string, resource: string): string =>
    `arn:${partition}:${service}:${region}:${accountId}:${resource}`;
  // Match by tag, because one cluster's name may be a prefix of another's.
  const ownTag = { [`aws:ResourceTag/${ownerTagKeys.cluster}`]: cluster };
  const imported = objectArn(`${bucketKeys.imported("*")}*`);
  return buildPolicyDocument(
    // `UseKeyForAllObjects` includes this statement, for which a managed policy has no room.
    ...buildViewerPolicy(scope).Statement.filter(({ Sid }) => Sid !== viewerKeyStatementId),
    {
      Sid: "ReadBackups",
      Effect: "Allow",
      Action: "s3:GetObject",
      Resource: dataKeyPatterns.map(objectArn),
    },
    {
      Sid: "RecordCommandsAndImport",
      Effect: "Allow",
      Action: "s3:PutObject",
      Resource: [
        objectArn(`${bucketKeys.events(cliEventWriter)}*`),
        imported,
        // `status` suggests writing this pointer if a booting machine does not find it.
        objectArn(bucketKeys.approved("*")),
      ],
    },
    {
      Sid: "LetImportsExpire",
      Effect: "Allow",
      Action: "s3:PutObjectTagging",
      Resource: imported,
      Condition: {
        StringEquals: { [`s3:RequestObjectTag/${thinnedBackupTag.key}`]: thinnedBackupTag.value },
      },
    },
    allowKeyViaS3(scope, "UseKeyForAllObjects", ["kms:Decrypt", "kms:GenerateDataKey"], ["*"]),
    {
      Sid: "SeeVolumes",
      Effect: "Allow",
      Action: "ec2:DescribeVolumes",
      Resource: "*",
      Condition: { StringEquals: { "aws:RequestedRegion": region } },
    },
    {
      // These actions have no resource-level permissions. SSM's lists names, never values.
      Sid: "CheckBeforeTerminating",
      Effect: "Allow",
      Action: ["ec2:DescribeInstanceStatus", "ssm:DescribeParameters"],
      Resource: "*",
      Condition: { StringEquals: { "aws:RequestedRegion": region } },
    },
    {
      Sid: "FenceMembers",
      Effect: "Allow",
      Action: ["autoscaling:ResumeProcesses", "autoscaling:UpdateAutoScalingGroup"],
      Resource: arn("autoscaling", "autoScalingGroup:*:autoScalingGroupName/*"),
      Condition: { StringEquals: ownTag },
    },
    {
      // The bastion has no member tag: only `pulumi up` would bring it back.
      Sid: "ReplaceMachines",
      Effect: "Allow",
      Action: ["ec2:GetConsoleOutput", "ec2:TerminateInstances"],
      Resource: arn("ec2", "instance/*"),
      Condition: {
        StringEquals: ownTag,
        StringLike: { [`aws:ResourceTag/${ownerTagKeys.member}`]: "m?" },
      },
    },
    {
      Sid: "ResumeVolumes",
      Effect: "Allow",
      Action: "ec2:EnableVolumeIO",
      Resource: arn("ec2", "volume/*"),
      Condition: { StringEquals: ownTag },
    },
    {
      Sid: "AbandonVolumes",
      Effect: "Allow",
      Action: "ec2:CreateTags",
      Resource: arn("ec2", "volume/*"),
      Condition: {
        StringEquals: ownTag,
        StringLike: { [`aws:RequestTag/${ownerTagKeys.member}`]: formatAbandonedVolumeTag("m?") },
        "ForAllValues:StringEquals": { "aws:TagKeys": ownerTagKeys.member },
      },
    },
  );
}
