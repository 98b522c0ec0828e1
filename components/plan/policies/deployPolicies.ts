/**
 * The IAM policies of the roles that run Pulumi. They depend on no output of a cluster. Actions on
 * the cluster's own resources have wildcards, because a full list would exceed IAM's size limit.
 */

import { buildPhysicalNames } from "../../contract/names/names.ts";
import { bucketKeys, dataKeyPatterns } from "../../contract/names/storage.ts";
import { ownerTagKeys } from "../../contract/names/tags.ts";
import {
  buildPolicyDocument,
  formatKmsViaService,
  type PolicyDocument,
  type PolicyScope,
  type PolicyStatement,
} from "./policyDocument.ts";

/** A cluster, and those of its settings that name something outside its own names and tags. */
export interface DeployScope extends PolicyScope {
  readonly iamPath?: string;
  readonly permissionsBoundary?: string;
  readonly kmsKeyArn?: string;
  readonly domain?: string;
  /** Ids of the VPC, subnets and security groups that the cluster uses but does not own. */
  readonly networkIds?: readonly string[];
  readonly parameterNames?: readonly string[];
}

/** The names of actions, separated by white space, by service. */
type ActionsByService = Readonly<Record<string, string>>;

const resourceTag = `aws:ResourceTag/${ownerTagKeys.cluster}`;
const requestTag = `aws:RequestTag/${ownerTagKeys.cluster}`;

function allowActions(
  Sid: string,
  actions: ActionsByService | ActionsByService[],
  Resource: string | readonly string[],
  Condition?: PolicyStatement["Condition"],
): PolicyStatement {
  const Action = [actions]
    .flat()
    .flatMap((each) => Object.entries(each))
    .flatMap(([service, names]) => names.split(/\s+/).map((name) => `${service}:${name}`));
  return { Sid, Effect: "Allow", Action, Resource, ...(Condition && { Condition }) };
}

function formatArn(
  scope: DeployScope,
  service: string,
  resource: string,
  region = scope.region,
): string {
  return `arn:${scope.partition}:${service}:${region}:${scope.accountId}:${resource}`;
}

/** Members are matched by `m?`: `shop-*` would also match the resources of a cluster `shop-eu`. */
function listNamedArns(
  scope: DeployScope,
): Record<"roles" | "buckets" | "alarms" | "parameters" | "others", string[]> {
  const { cluster, accountId, iamPath = "/", parameterNames = [] } = scope;
  const names = buildPhysicalNames(cluster, scope.region);
  const listIamArns = (type: string, owners: string[]): string[] =>
    owners.map((owner) => formatArn(scope, "iam", type + iamPath + names.role(owner), ""));
  const connections = parameterNames.flatMap((name) =>
    name.endsWith("*") ? name : [name, `${name}.gateway`],
  );
  const parameters = [`/${cluster}/m?/*`, `/${cluster}/bastion/*`, ...connections].map((name) =>
    formatArn(scope, "ssm", `parameter/${name.replace(/^\//, "")}`),
  );
  return {
    roles: listIamArns("role", ["m?", "bastion", "backup-copy"]),
    buckets: [names.bucket(accountId), names.bucketCopy(accountId, "*")].map(
      (name) => `arn:${scope.partition}:s3:::${name}`,
    ),
    alarms: [formatArn(scope, "cloudwatch", `alarm:${names.alarm("*")}`)],
    parameters,
    others: [
      ...listIamArns("instance-profile", ["m?", "bastion"]),
      ...parameters,
      formatArn(scope, "sns", names.topic),
      ...[names.dashboard, names.legacyDashboard].map((name) =>
        formatArn(scope, "cloudwatch", `dashboard/${name}`, ""),
      ),
    ],
  };
}

function listObjectArns(scope: DeployScope, keys: readonly string[]): string[] {
  const bucket = buildPhysicalNames(scope.cluster, scope.region).bucket(scope.accountId);
  return keys.map((key) => `arn:${scope.partition}:s3:::${bucket}/${key}`);
}

function allowKeyUse(scope: DeployScope, kms: string, services: string[]): PolicyStatement {
  const via = { "kms:ViaService": services.map((name) => formatKmsViaService(name, scope.region)) };
  if (scope.kmsKeyArn === undefined) {
    const StringEquals = { ...via, [resourceTag]: scope.cluster };
    return allowActions("UseKey", { kms }, formatArn(scope, "kms", "key/*"), { StringEquals });
  }
  // Other clusters may share the key, and another policy may allow reading their secrets.
  const {
    buckets: [bucket = ""],
    parameters,
  } = listNamedArns(scope);
  return allowActions("UseKey", { kms }, scope.kmsKeyArn, {
    StringEquals: via,
    StringLikeIfExists: {
      "kms:EncryptionContext:aws:s3:arn": `${bucket}*`,
      "kms:EncryptionContext:PARAMETER_ARN": parameters,
    },
  });
}

const uploadedKeys = [
  bucketKeys.artifact("*"),
  "config/*",
  `${bucketKeys.certificates}*`,
  bucketKeys.description,
];

function buildDescribeStatement(): PolicyStatement {
  const anywhere = {
    autoscaling: "Describe*",
    cloudwatch: "DescribeAlarms ListTagsForResource",
    ec2: "Describe* GetSecurityGroupsForVpc",
    elasticloadbalancing: "Describe*",
    // A refresh also reads deleted roles and keys, which have neither a path nor tags.
    iam: "GetInstanceProfile GetRole",
    kms: "DescribeKey GetKeyPolicy GetKeyRotationStatus ListAliases ListResourceTags",
    route53: "GetChange GetHostedZone ListResourceRecordSets ListTagsForResource",
    sns: "GetSubscriptionAttributes",
    ssm: "DescribeParameters",
  };
  return allowActions("Describe", anywhere, "*");
}

const namedReads = {
  cloudwatch: "GetDashboard",
  iam: "GetRolePolicy List*",
  s3: "GetBucket* Get*Configuration List*",
  sns: "GetTopicAttributes List*",
  ssm: "GetParameter GetParameters List*",
};

/** EC2 authorises a call for each resource that it creates, and for each that it refers to. */
function buildEc2Statements(scope: DeployScope): PolicyStatement[] {
  const { cluster, networkIds = [] } = scope;
  // Images and shared networks belong to other accounts.
  const formatEc2Arn = (resource: string): string =>
    formatArn({ ...scope, accountId: "*" }, "ec2", resource);
  const all = formatEc2Arn("*");
  const create = `AllocateAddress CreateInternetGateway CreateLaunchTemplate CreateNatGateway
    CreateNetworkInterface CreateRouteTable CreateSecurityGroup CreateSubnet CreateVolume CreateVpc
    CreateVpcEndpoint ImportKeyPair RunInstances`;
  const change = `Associate* Attach* Authorize* Create* Delete* Detach* Disassociate* Modify*
    Release* Replace* Revoke* *Instances`;
  const use =
    "CreateNetworkInterface CreateSecurityGroup ModifyNetworkInterfaceAttribute RunInstances";
  const existing = networkIds.map((id) =>
    formatEc2Arn(`${id.replace(/-.*/, "").replace("sg", "security-group")}/${id}`),
  );
  return [
    allowActions("CreateTagged", { ec2: create }, all, { StringEquals: { [requestTag]: cluster } }),
    allowActions("TagOnCreate", { ec2: "CreateTags" }, all, {
      Null: { "ec2:CreateAction": "false" },
    }),
    allowActions("ChangeTagged", { ec2: change }, all, {
      StringEquals: { [resourceTag]: cluster },
      StringEqualsIfExists: { [requestTag]: cluster },
    }),
    // Each of these calls also needs a security group, which confines it.
    allowActions(
      "WithOwnGroups",
      { ec2: "AuthorizeSecurityGroup* ModifySecurityGroupRules RunInstances" },
      ["image/*", "prefix-list/*", "subnet/*", "security-group-rule/*"].map(formatEc2Arn),
    ),
    // Pulumi deletes a lost volume, which has no tags any more. Every existing volume has a type.
    allowActions("DeleteLostVolume", { ec2: "DeleteVolume" }, all, {
      Null: { [resourceTag]: "true", "ec2:VolumeType": "true" },
    }),
    // An address's association ends with its NAT gateway. EC2 then names the resource "*/*".
    allowActions("EndLostAssociation", { ec2: "DisassociateAddress" }, formatEc2Arn("?/?")),
    ...(existing.length === 0 ? [] : [allowActions("UseNetwork", { ec2: use }, existing)]),
  ];
}

function buildKeyStatements(scope: DeployScope): PolicyStatement[] {
  const { cluster, region } = scope;
  const replicaTag = `${cluster}/${region}`;
  const kms =
    "*Alias EnableKeyRotation PutKeyPolicy ScheduleKeyDeletion *TagResource UpdateKeyDescription";
  return [
    {
      Sid: "CreateKeys",
      Effect: "Allow",
      Action: ["kms:CreateKey", "kms:TagResource"],
      // Excludes existing keys, whose ids have hyphens: tagging one would allow deleting it.
      NotResource: `arn:${scope.partition}:kms:*:*:key/*-*`,
      Condition: { StringEquals: { [requestTag]: [cluster, replicaTag] } },
    },
    allowActions("ChangeKey", { kms }, formatArn(scope, "kms", "key/*"), {
      StringEquals: { [resourceTag]: cluster },
    }),
    allowActions("ChangeReplicaKey", { kms }, formatArn(scope, "kms", "key/*", "*"), {
      StringEquals: { [resourceTag]: replicaTag },
    }),
    allowKeyUse(scope, "CreateGrant Decrypt Encrypt GenerateDataKey* ReEncrypt*", [
      "ec2",
      "s3",
      "ssm",
    ]),
  ];
}

function buildNamedStatements(scope: DeployScope): PolicyStatement[] {
  const names = buildPhysicalNames(scope.cluster, scope.region);
  const { roles, buckets, alarms, others } = listNamedArns(scope);
  const named = {
    cloudwatch: "DeleteDashboards PutDashboard *TagResource",
    elasticloadbalancing: "*",
    iam: `*InstanceProfile DeleteRole DeleteRolePolicy DetachRolePolicy PassRole TagRole UntagRole
      UpdateRole*`,
    kms: "*Alias",
    s3: `CreateBucket DeleteBucket* DeleteObject* PutBucket* PutEncryptionConfiguration
      PutLifecycleConfiguration PutReplicationConfiguration *TagResource`,
    sns: "*Topic SetTopicAttributes *Subscribe *TagResource",
    ssm: "AddTagsToResource DeleteParameter PutParameter RemoveTagsFromResource",
  };
  const balancing = [
    `loadbalancer/net/${names.balancer}`,
    `listener/net/${names.balancer}`,
    `targetgroup/${names.targetGroup}`,
  ];
  return [
    allowActions(
      "ChangeNamed",
      [namedReads, named],
      [
        ...roles,
        ...buckets.flatMap((arn) => [arn, `${arn}/*`]),
        ...others,
        ...balancing.map((name) => formatArn(scope, "elasticloadbalancing", `${name}/*`)),
        formatArn(scope, "kms", names.keyAlias),
        formatArn(scope, "kms", names.copyKeyAlias, "*"),
      ],
    ),
    allowActions(
      "Upload",
      { s3: "AbortMultipartUpload GetObject* PutObject PutObjectTagging" },
      listObjectArns(scope, uploadedKeys),
    ),
    allowActions("ReadRecord", { s3: "GetObject*" }, listObjectArns(scope, [bucketKeys.record])),
    allowActions(
      "ChangeAlarms",
      { cloudwatch: "DeleteAlarms PutMetricAlarm *TagResource" },
      alarms,
      { StringEqualsIfExists: { [resourceTag]: scope.cluster } },
    ),
    allowActions(
      "ChangeGroups",
      { autoscaling: "*AutoScalingGroup *Processes *Tags SetInstanceProtection" },
      formatArn(
        scope,
        "autoscaling",
        `autoScalingGroup:*:autoScalingGroupName/${names.group("m?")}`,
      ),
      // A group that follows `$Latest` would launch later versions unchecked, with any role.
      { BoolIfExists: { "autoscaling:LaunchTemplateVersionSpecified": "true" } },
    ),
  ];
}

function buildRoleStatements(scope: DeployScope): PolicyStatement[] {
  const { roles } = listNamedArns(scope);
  const iam =
    "AttachRolePolicy CreateRole PutRolePermissionsBoundary PutRolePolicy UpdateAssumeRolePolicy";
  const services = ["autoscaling", "elasticloadbalancing", "spot"];
  return [
    scope.permissionsBoundary === undefined
      ? allowActions("GrantToRoles", { iam: `${iam} DeleteRolePermissionsBoundary` }, roles)
      : allowActions("GrantToRoles", { iam }, roles, {
          ArnEquals: { "iam:PermissionsBoundary": scope.permissionsBoundary },
        }),
    // AWS creates these roles in the caller's name when an account first uses the service.
    allowActions("CreateServiceRoles", { iam: "CreateServiceLinkedRole" }, "*", {
      StringEquals: { "iam:AWSServiceName": services.map((name) => `${name}.amazonaws.com`) },
    }),
  ];
}

/** Route 53 has no conditions on a zone's name or tags. It deletes only zones without records. */
function buildDnsStatements(scope: DeployScope): PolicyStatement[] {
  const { domain = buildPhysicalNames(scope.cluster, scope.region).domain } = scope;
  const records = [`m?.${domain}`, `_etcd-??????-ssl._tcp.${domain}`];
  // A VPC endpoint with private DNS associates the VPC with a zone of AWS.
  const route53 = `AssociateVPCWithHostedZone ChangeTagsForResource CreateHostedZone DeleteHostedZone
    UpdateHostedZoneComment`;
  return [
    allowActions("ChangeZones", { route53 }, "*"),
    allowActions("ChangeRecords", { route53: "ChangeResourceRecordSets" }, "*", {
      "ForAllValues:StringLike": {
        "route53:ChangeResourceRecordSetsNormalizedRecordNames": records,
      },
    }),
  ];
}

export function buildDeployPolicy(scope: DeployScope): PolicyDocument {
  return buildPolicyDocument(
    buildDescribeStatement(),
    ...buildEc2Statements(scope),
    ...buildKeyStatements(scope),
    ...buildNamedStatements(scope),
    ...buildRoleStatements(scope),
    ...buildDnsStatements(scope),
  );
}

export function buildPreviewPolicy(scope: DeployScope): PolicyDocument {
  const { roles, buckets, others } = listNamedArns(scope);
  return buildPolicyDocument(
    buildDescribeStatement(),
    allowActions("ReadNamed", namedReads, [...roles, ...buckets, ...others]),
    allowActions(
      "ReadObjects",
      { s3: "GetObject*" },
      listObjectArns(scope, [...uploadedKeys, bucketKeys.record]),
    ),
    allowKeyUse(scope, "Decrypt", ["s3", "ssm"]),
    {
      // AWS's ReadOnlyAccess reads every object, and lacks only the decryption that is allowed here.
      Sid: "NeverReadData",
      Effect: "Deny",
      Action: "s3:GetObject*",
      Resource: listObjectArns(scope, dataKeyPatterns),
    },
  );
}
