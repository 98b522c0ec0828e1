/** Maps each AWS API call to the IAM permissions that it requires. */

import type { ApiCallParams } from "../params.ts";
import { labAccountId } from "../../paths.ts";
import type { AwsApiCall } from "../call.ts";
import { AwsApiError } from "../errors.ts";
import type { ScalingGroup } from "../autoscaling/model.ts";
import type { MotoClients } from "../motoClients.ts";
import { parseCopySource } from "../s3Operation.ts";
import { getRequestHeader } from "../signature.ts";
import {
  listBucketPermissions,
  listCloudWatchPermissions,
  listElbPermissions,
  listIamPermissions,
  listKmsPermissions,
  listParameterPermissions,
  listRoute53Permissions,
  listSnsPermissions,
} from "./deployPermissions.ts";
import { listEc2DeployPermissions, listTemplateLaunchPermissions } from "./ec2DeployPermissions.ts";
import type { IamAccessRequest } from "./evaluate.ts";
import type { IamPolicyCache } from "./policies.ts";

/** A permission that a call requires. If `keyId` is set, that KMS key's policy applies too. */
export interface RequiredPermission extends IamAccessRequest {
  readonly keyId?: string;
  /** The bucket and region whose policies apply, if they are not those of the call. */
  readonly place?: { readonly bucket: string; readonly region: string };
}

export interface AuthorizationLookups {
  readonly clients: MotoClients;
  readonly policies: IamPolicyCache;
  /** Finds a group by its name, or by the id of one of its instances. */
  readonly group: (region: string, id: string) => ScalingGroup | undefined;
}

type IamConditionContext = Record<string, readonly string[]>;

function buildConditionContext(
  values: Readonly<Record<string, string | undefined>>,
): IamConditionContext {
  return Object.fromEntries(
    Object.entries(values).flatMap(([key, value]) =>
      value === undefined ? [] : [[key.toLowerCase(), [value]]],
    ),
  );
}

function buildTagContext(
  kind: "ResourceTag" | "RequestTag",
  tags: readonly (readonly [string, string])[],
): IamConditionContext {
  return Object.fromEntries(
    tags.map(([key, value]) => [`aws:${kind}/${key}`.toLowerCase(), [value]]),
  );
}

/** Builds the permission for a KMS action that a service performs on its caller's behalf. */
export function buildKmsPermission(
  call: Pick<AwsApiCall, "region">,
  action: string,
  keyId: string,
  service: string,
  extra: IamConditionContext = {},
): RequiredPermission {
  const { region } = call;
  const id = keyId.split("/").at(-1) ?? keyId;
  return {
    action,
    resource: `arn:aws:kms:${region}:${labAccountId}:key/${id}`,
    keyId: id,
    context: {
      ...buildConditionContext({
        "kms:ViaService": `${service}.${region}.amazonaws.com`,
        "kms:CallerAccount": labAccountId,
      }),
      ...extra,
    },
  };
}

/** Lists the KMS permissions needed to create or attach a volume with a customer managed key. */
export function listVolumeKeyPermissions(
  call: AwsApiCall,
  keyId: string,
  attaching: boolean,
): RequiredPermission[] {
  const grant = buildKmsPermission(
    call,
    "kms:CreateGrant",
    keyId,
    "ec2",
    buildConditionContext({ "kms:GrantIsForAWSResource": "true" }),
  );
  return attaching
    ? // EC2's documentation requires it, although the machine reads the data key through the grant.
      [grant, buildKmsPermission(call, "kms:Decrypt", keyId, "ec2")]
    : [
        grant,
        buildKmsPermission(call, "kms:GenerateDataKeyWithoutPlaintext", keyId, "ec2"),
        buildKmsPermission(call, "kms:DescribeKey", keyId, "ec2"),
      ];
}

/** Lists what a CopyObject needs to read its source, which may be in another region. */
async function listCopySourcePermissions(
  call: AwsApiCall,
  policies: IamPolicyCache,
): Promise<RequiredPermission[]> {
  const { Bucket: bucket = "", Key = "", VersionId } = parseCopySource(call.request) ?? {};
  const place = { bucket, region: await policies.getBucketRegion(bucket) };
  const resource = `arn:aws:s3:::${bucket}/${Key}`;
  const keyId = await policies.getBucketKmsKey(place.region, bucket);
  const context = { "kms:encryptioncontext:aws:s3:arn": [resource] };
  return [
    { action: `s3:GetObject${VersionId === undefined ? "" : "Version"}`, resource, context: {} },
    ...(keyId === undefined
      ? []
      : [buildKmsPermission(place, "kms:Decrypt", keyId, "s3", context)]),
  ].map((need) => ({ ...need, place }));
}

async function listS3Permissions(
  call: AwsApiCall,
  { policies }: AuthorizationLookups,
): Promise<RequiredPermission[]> {
  const { params, request, operation, region } = call;
  const bucket = params.text("Bucket") ?? "";
  const key = params.text("Key") ?? "";
  const bucketArn = `arn:aws:s3:::${bucket}`;
  const onObject = (action: string, context: IamConditionContext = {}): RequiredPermission => ({
    action,
    resource: `${bucketArn}/${key}`,
    context,
  });
  const onBucket = (action: string): RequiredPermission => ({
    action,
    resource: bucketArn,
    context: buildConditionContext({
      "s3:prefix": params.text("prefix"),
      "s3:delimiter": params.text("delimiter"),
      "s3:max-keys": params.text("max-keys"),
    }),
  });
  const tagging = (tags: readonly (readonly [string, string])[]): IamConditionContext => ({
    ...(tags.length === 0 ? {} : { "s3:requestobjecttagkeys": tags.map(([name]) => name) }),
    ...Object.fromEntries(
      tags.map(([name, value]) => [`s3:requestobjecttag/${name}`.toLowerCase(), [value]]),
    ),
  });
  const put = (creates: boolean): RequiredPermission[] => {
    const tags = tagging([
      ...new URLSearchParams(getRequestHeader(request, "x-amz-tagging") ?? ""),
    ]);
    const own = buildConditionContext({
      "s3:if-match": getRequestHeader(request, "if-match"),
      "s3:if-none-match": getRequestHeader(request, "if-none-match"),
      "s3:ObjectCreationOperation": String(creates),
      "s3:x-amz-server-side-encryption": getRequestHeader(request, "x-amz-server-side-encryption"),
    });
    return [
      onObject("s3:PutObject", { ...own, ...tags }),
      // A put that sets tags also needs s3:PutObjectTagging.
      ...(Object.keys(tags).length === 0 ? [] : [onObject("s3:PutObjectTagging", tags)]),
    ];
  };
  const encrypted = async (action: string): Promise<RequiredPermission[]> => {
    const keyId = await policies.getBucketKmsKey(region, bucket);
    // The lab ignores S3 Bucket Keys, with which S3 would name only the bucket.
    const context = { "kms:encryptioncontext:aws:s3:arn": [`${bucketArn}/${key}`] };
    return keyId === undefined ? [] : [buildKmsPermission(call, action, keyId, "s3", context)];
  };
  const version = params.text("versionId") === undefined ? "" : "Version";
  switch (operation) {
    case "GetObject":
    case "HeadObject": {
      // Of an object's metadata, only the checksum is encrypted.
      const decrypts =
        operation === "GetObject" || getRequestHeader(request, "x-amz-checksum-mode") === "ENABLED";
      const key = decrypts ? await encrypted("kms:Decrypt") : [];
      return [onObject(`s3:GetObject${version}`), ...key];
    }
    case "GetObjectTagging":
    case "DeleteObjectTagging":
      return [onObject(`s3:${operation}`)];
    case "PutObjectTagging":
      return [onObject("s3:PutObjectTagging", tagging(parseTaggingXml(request.body.toString())))];
    case "PutObject":
      return [...put(true), ...(await encrypted("kms:GenerateDataKey"))];
    case "CopyObject":
      return [
        ...(await listCopySourcePermissions(call, policies)),
        ...put(true),
        ...(await encrypted("kms:GenerateDataKey")),
      ];
    case "CompleteMultipartUpload":
      return [...put(true), ...(await encrypted("kms:Decrypt"))];
    case "CreateMultipartUpload":
    case "UploadPart":
      return [...put(false), ...(await encrypted("kms:GenerateDataKey"))];
    case "AbortMultipartUpload":
      return [onObject("s3:AbortMultipartUpload")];
    case "ListParts":
      return [onObject("s3:ListMultipartUploadParts")];
    case "DeleteObject":
      return [onObject(`s3:DeleteObject${version}`)];
    case "DeleteObjects":
      return parseDeleteObjectsXml(request.body.toString()).map(({ name, versioned }) => ({
        action: versioned ? "s3:DeleteObjectVersion" : "s3:DeleteObject",
        resource: `${bucketArn}/${name}`,
        context: {},
      }));
    case "ListObjects":
    case "ListObjectsV2":
    case "HeadBucket":
      return [onBucket("s3:ListBucket")];
    case "ListObjectVersions":
      return [onBucket("s3:ListBucketVersions")];
    case "ListMultipartUploads":
      return [onBucket("s3:ListBucketMultipartUploads")];
    case "DeleteBucketPolicy":
    case "DeleteBucket":
      return [onBucket(`s3:${operation}`)];
    default:
      if (bucket === "" || key !== "") throw unmappedOperationError(call);
      return listBucketPermissions(call);
  }
}

function unescapeXml(xml: string): string {
  return xml
    .replaceAll("&lt;", "<")
    .replaceAll("&gt;", ">")
    .replaceAll("&quot;", '"')
    .replaceAll("&amp;", "&");
}

function parseTaggingXml(xml: string): (readonly [string, string])[] {
  return [...xml.matchAll(/<Tag>([\s\S]*?)<\/Tag>/g)].map(([, inner = ""]) => [
    unescapeXml(/<Key>([\s\S]*?)<\/Key>/.exec(inner)?.[1] ?? ""),
    unescapeXml(/<Value>([\s\S]*?)<\/Value>/.exec(inner)?.[1] ?? ""),
  ]);
}

export function parseDeleteObjectsXml(xml: string): { name: string; versioned: boolean }[] {
  return [...xml.matchAll(/<Object>([\s\S]*?)<\/Object>/g)].map(([, inner = ""]) => ({
    name: unescapeXml(/<Key>([\s\S]*?)<\/Key>/.exec(inner)?.[1] ?? ""),
    versioned: inner.includes("<VersionId>"),
  }));
}

async function listSsmPermissions(
  call: AwsApiCall,
  { clients }: AuthorizationLookups,
): Promise<RequiredPermission[]> {
  const { params, operation, region } = call;
  const arn = (name: string): string =>
    `arn:aws:ssm:${region}:${labAccountId}:parameter/${name.replace(/^\//, "")}`;
  const names =
    operation === "GetParameter"
      ? [params.text("Name") ?? ""]
      : operation === "GetParameters"
        ? params.list("Names")
        : undefined;
  if (names === undefined) {
    const key = params.text("KeyId");
    const isOwnKey = key !== undefined && !key.startsWith("alias/aws/");
    return [
      ...listParameterPermissions(call),
      ...(isOwnKey ? [buildKmsPermission(call, "kms:Encrypt", key, "ssm")] : []),
    ];
  }
  const needs: RequiredPermission[] = names.map((name) => ({
    action: `ssm:${operation}`,
    resource: arn(name),
    context: {},
  }));
  if (params.text("WithDecryption") !== "true") return needs;
  const { Parameters = [] } = await clients
    .ssm(region)
    .describeParameters({ ParameterFilters: [{ Key: "Name", Values: names }] });
  for (const { Name = "", Type, KeyId } of Parameters) {
    // Everyone in the account may use the AWS managed key for SSM.
    if (Type === "SecureString" && KeyId !== undefined && !KeyId.startsWith("alias/aws/")) {
      const context = buildConditionContext({ "kms:EncryptionContext:PARAMETER_ARN": arn(Name) });
      needs.push(buildKmsPermission(call, "kms:Decrypt", KeyId, "ssm", context));
    }
  }
  return needs;
}

async function listEc2Permissions(
  call: AwsApiCall,
  { clients }: AuthorizationLookups,
): Promise<RequiredPermission[]> {
  const { params, operation, region } = call;
  const ec2 = clients.ec2(region);
  const arn = (kind: string, id: string): string =>
    `arn:aws:ec2:${region}:${labAccountId}:${kind}/${id}`;
  const action = `ec2:${operation}`;
  const existing = async (kind: string, id: string): Promise<RequiredPermission> => {
    const { Tags = [] } = await ec2.describeTags({
      Filters: [{ Name: "resource-id", Values: [id] }],
    });
    return {
      action,
      resource: arn(kind, id),
      context: buildTagContext(
        "ResourceTag",
        Tags.map(({ Key = "", Value = "" }) => [Key, Value]),
      ),
    };
  };
  if (operation.startsWith("Describe")) return [{ action, resource: "*", context: {} }];
  switch (operation) {
    case "AttachVolume": {
      const volumeId = params.text("VolumeId") ?? "";
      const { Volumes = [] } = await ec2.describeVolumes({ VolumeIds: [volumeId] });
      const key = Volumes[0]?.KmsKeyId;
      return [
        await existing("volume", volumeId),
        await existing("instance", params.text("InstanceId") ?? ""),
        ...(key === undefined ? [] : listVolumeKeyPermissions(call, key, true)),
      ];
    }
    case "DetachVolume": {
      const instanceId = params.text("InstanceId");
      return [
        await existing("volume", params.text("VolumeId") ?? ""),
        ...(instanceId === undefined ? [] : [await existing("instance", instanceId)]),
      ];
    }
    case "CreateVolume":
      return listCreateVolumePermissions(call, arn("volume", "*"));
    case "DeleteVolume": {
      const id = params.text("VolumeId") ?? "";
      const needed = await existing("volume", id);
      const { Volumes = [] } = await ec2.describeVolumes({
        Filters: [{ Name: "volume-id", Values: [id] }],
      });
      // moto keeps the tags of a deleted volume.
      const type = Volumes[0]?.VolumeType;
      return [
        {
          ...needed,
          context: type === undefined ? {} : { ...needed.context, "ec2:volumetype": [type] },
        },
      ];
    }
    default: {
      const keys = params
        .items("BlockDeviceMapping")
        .flatMap((disk) => disk.text("Ebs.KmsKeyId") ?? []);
      return [
        ...(await listEc2DeployPermissions(call, clients)),
        ...keys.flatMap((key) => listVolumeKeyPermissions(call, key, false)),
      ];
    }
  }
}

function buildRequestTagContext(items: readonly ApiCallParams[]): IamConditionContext {
  const tags = items.map((tag) => [tag.text("Key") ?? "", tag.text("Value") ?? ""] as const);
  return {
    ...buildTagContext("RequestTag", tags),
    ...(tags.length === 0 ? {} : { "aws:tagkeys": tags.map(([key]) => key) }),
  };
}

function listCreateVolumePermissions(call: AwsApiCall, resource: string): RequiredPermission[] {
  const { params, region } = call;
  const tags = params.items("TagSpecification").flatMap((each) => each.items("Tag"));
  const requested = buildRequestTagContext(tags);
  const key = params.text("KmsKeyId");
  const keyArn =
    key === undefined || key.startsWith("arn:")
      ? key
      : `arn:aws:kms:${region}:${labAccountId}:key/${key}`;
  const context = {
    ...requested,
    ...buildConditionContext({
      "ec2:AvailabilityZone": params.text("AvailabilityZone"),
      "ec2:VolumeType": params.text("VolumeType") ?? "gp2",
      "ec2:VolumeSize": params.text("Size"),
      "ec2:Encrypted": params.text("Encrypted") ?? "false",
      "ec2:KmsKeyId": keyArn,
    }),
  };
  return [
    { action: "ec2:CreateVolume", resource, context },
    ...(tags.length === 0
      ? []
      : [
          {
            action: "ec2:CreateTags",
            resource,
            context: { ...requested, "ec2:createaction": ["CreateVolume"] },
          },
        ]),
    ...(keyArn === undefined ? [] : listVolumeKeyPermissions(call, keyArn, false)),
  ];
}

async function listAutoScalingPermissions(
  call: AwsApiCall,
  { group, clients }: AuthorizationLookups,
): Promise<RequiredPermission[]> {
  const { operation, params, region } = call;
  const action = `autoscaling:${operation}`;
  if (operation.startsWith("Describe")) return [{ action, resource: "*", context: {} }];
  const name = params.text("AutoScalingGroupName") ?? params.text("Tags.1.ResourceId") ?? "";
  const found = group(region, params.text("InstanceId") ?? name);
  const tags = (found?.tags ?? []).map(({ key, value }) => [key, value] as const);
  const isPinned = /^\d+$/.test(params.text("LaunchTemplate.Version") ?? "");
  return [
    ...(await listTemplateLaunchPermissions(call, clients)),
    {
      action,
      resource:
        found?.arn ??
        `arn:aws:autoscaling:${region}:${labAccountId}:autoScalingGroup:*:autoScalingGroupName/${name}`,
      context: {
        ...(params.has("LaunchTemplate") && {
          "autoscaling:launchtemplateversionspecified": [String(isPinned)],
        }),
        ...buildTagContext("ResourceTag", tags),
        ...Object.fromEntries(
          tags.map(([key, value]) => [`autoscaling:resourcetag/${key}`.toLowerCase(), [value]]),
        ),
      },
    },
  ];
}

function unmappedOperationError(call: AwsApiCall): AwsApiError {
  return new AwsApiError(
    "LabCannotAuthorize",
    `The lab's policy evaluation does not know what ${call.service}:${call.operation} needs (lab/front/iam/requiredPermissions.ts), so it refuses it to roles.`,
    403,
  );
}

/** Lists the permissions that a call requires. An unmapped operation throws, and so is denied. */
export async function listRequiredPermissions(
  call: AwsApiCall,
  lookup: AuthorizationLookups,
): Promise<RequiredPermission[]> {
  switch (call.service) {
    case "s3":
      return listS3Permissions(call, lookup);
    case "ssm":
      return listSsmPermissions(call, lookup);
    case "ec2":
      return listEc2Permissions(call, lookup);
    case "autoscaling":
      return listAutoScalingPermissions(call, lookup);
    case "sts":
      // GetCallerIdentity needs no permission.
      return [];
    case "monitoring":
      if (call.operation === "DescribeAlarms" || call.operation === "GetMetricStatistics")
        return [{ action: `cloudwatch:${call.operation}`, resource: "*", context: {} }];
      if (call.operation !== "PutMetricData") return listCloudWatchPermissions(call);
      return [
        {
          action: "cloudwatch:PutMetricData",
          resource: "*",
          context: buildConditionContext({ "cloudwatch:namespace": call.params.text("Namespace") }),
        },
      ];
    case "elasticloadbalancing":
      return listElbPermissions(call);
    case "iam":
      return listIamPermissions(call, lookup.clients);
    case "sns":
      return listSnsPermissions(call);
    case "kms":
      return listKmsPermissions(call, lookup.clients);
    case "route53":
      return listRoute53Permissions(call);
    case "servicequotas":
      throw unmappedOperationError(call);
  }
}
