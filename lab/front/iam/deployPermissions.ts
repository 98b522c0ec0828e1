/**
 * Maps the calls that only a deployment makes to their IAM permissions, including those that AWS
 * checks implicitly, such as `iam:PassRole`. EC2's are in ec2DeployPermissions.ts.
 */

import { labAccountId } from "../../paths.ts";
import type { AwsApiCall } from "../call.ts";
import type { MotoClients } from "../motoClients.ts";
import type { IamAccessRequest } from "./evaluate.ts";
import { buildRequestTagContext, parseTagPairs } from "./organisation.ts";

type Context = IamAccessRequest["context"];

export function buildAccessRequest(
  action: string,
  resource: string,
  context: Context = {},
): IamAccessRequest {
  return { action, resource, context };
}

/** A call that creates a resource with tags also needs the service's action for tagging. */
function addTagging(
  call: AwsApiCall,
  request: IamAccessRequest,
  tagAction: string,
): IamAccessRequest[] {
  const tags = parseTagPairs(call.params.items("Tags"));
  if (tags.length === 0) return [request];
  const tagged = buildRequestTagContext(tags);
  return [
    { ...request, context: { ...request.context, ...tagged } },
    ...(request.action === tagAction
      ? []
      : [buildAccessRequest(tagAction, request.resource, tagged)]),
  ];
}

/** The lab asks for this with every call, as AWS does in an account that lacks the role. */
export function buildServiceRoleRequest(service: string): IamAccessRequest {
  const name = `${service}.amazonaws.com`;
  return buildAccessRequest(
    "iam:CreateServiceLinkedRole",
    `arn:aws:iam::${labAccountId}:role/aws-service-role/${name}/*`,
    { "iam:awsservicename": [name] },
  );
}

export async function listIamPermissions(
  call: AwsApiCall,
  clients: MotoClients,
): Promise<IamAccessRequest[]> {
  const { operation, params } = call;
  const action = `iam:${operation}`;
  const [RoleName, InstanceProfileName] = [
    params.text("RoleName"),
    params.text("InstanceProfileName"),
  ];
  const formatNewArn = (type: string, name = ""): string =>
    `arn:aws:iam::${labAccountId}:${type}${params.text("Path") ?? "/"}${name}`;
  const role =
    RoleName === undefined
      ? undefined
      : await clients
          .iam()
          .getRole({ RoleName })
          .catch(() => undefined);
  const roleArn = role?.Role?.Arn ?? formatNewArn("role", RoleName);
  if (InstanceProfileName !== undefined) {
    const profile = await clients
      .iam()
      .getInstanceProfile({ InstanceProfileName })
      .catch(() => undefined);
    const arn =
      profile?.InstanceProfile?.Arn ?? formatNewArn("instance-profile", InstanceProfileName);
    return [
      ...addTagging(call, buildAccessRequest(action, arn), "iam:TagInstanceProfile"),
      ...(operation === "AddRoleToInstanceProfile"
        ? [buildAccessRequest("iam:PassRole", roleArn)]
        : []),
    ];
  }
  if (RoleName === undefined) return [buildAccessRequest(action, params.text("PolicyArn") ?? "*")];
  const boundary =
    params.text("PermissionsBoundary") ?? role?.Role?.PermissionsBoundary?.PermissionsBoundaryArn;
  const context = boundary === undefined ? {} : { "iam:permissionsboundary": [boundary] };
  return addTagging(call, buildAccessRequest(action, roleArn, context), "iam:TagRole");
}

export async function listKmsPermissions(
  call: AwsApiCall,
  clients: MotoClients,
): Promise<(IamAccessRequest & { keyId?: string })[]> {
  const { operation, params, region } = call;
  const action = `kms:${operation}`;
  const prefix = `arn:aws:kms:${region}:${labAccountId}:`;
  const alias = params.text("AliasName");
  const KeyId = params.text("KeyId") ?? params.text("TargetKeyId") ?? alias;
  if (KeyId === undefined)
    return addTagging(call, buildAccessRequest(action, "*"), "kms:TagResource");
  const keyId =
    (KeyId.includes("alias/")
      ? (await clients.kms(region).describeKey({ KeyId })).KeyMetadata?.KeyId
      : KeyId.split("/").at(-1)) ?? "";
  const onKey = addTagging(call, buildAccessRequest(action, `${prefix}key/${keyId}`), action);
  return [
    ...onKey.map((request) => ({ ...request, keyId })),
    ...(alias === undefined ? [] : [buildAccessRequest(action, prefix + alias)]),
  ];
}

export function listElbPermissions(call: AwsApiCall): IamAccessRequest[] {
  const { operation, params, region } = call;
  const action = `elasticloadbalancing:${operation}`;
  if (operation.startsWith("Describe")) return [buildAccessRequest(action, "*")];
  const isNewBalancer = operation === "CreateLoadBalancer";
  const type = isNewBalancer
    ? `loadbalancer/${params.text("Type")?.slice(0, 3) ?? "app"}`
    : "targetgroup";
  const arns = params.has("ResourceArns")
    ? params.list("ResourceArns")
    : [
        params.text("ListenerArn") ??
          params.text("LoadBalancerArn") ??
          params.text("TargetGroupArn") ??
          `arn:aws:elasticloadbalancing:${region}:${labAccountId}:${type}/${params.text("Name") ?? ""}/*`,
      ];
  return [
    ...arns.flatMap((arn) =>
      addTagging(call, buildAccessRequest(action, arn), "elasticloadbalancing:AddTags"),
    ),
    ...(isNewBalancer ? [buildServiceRoleRequest("elasticloadbalancing")] : []),
  ];
}

/** The tags that an alarm already has are not looked up. */
export function listCloudWatchPermissions(call: AwsApiCall): IamAccessRequest[] {
  const { operation, params, region } = call;
  const listNames = (name: string): string[] =>
    [params.text(name) ?? params.list(`${name}s`)].flat();
  const arns = [
    ...listNames("ResourceARN"),
    ...listNames("AlarmName").map(
      (name) => `arn:aws:cloudwatch:${region}:${labAccountId}:alarm:${name}`,
    ),
    ...listNames("DashboardName").map(
      (name) => `arn:aws:cloudwatch::${labAccountId}:dashboard/${name}`,
    ),
  ];
  return (arns.length === 0 ? ["*"] : arns).flatMap((arn) =>
    addTagging(call, buildAccessRequest(`cloudwatch:${operation}`, arn), "cloudwatch:TagResource"),
  );
}

export function listSnsPermissions(call: AwsApiCall): IamAccessRequest[] {
  const { operation, params, region } = call;
  const arn =
    params.text("TopicArn") ??
    params.text("ResourceArn") ??
    params.text("SubscriptionArn")?.replace(/:[^:]*$/, "") ??
    `arn:aws:sns:${region}:${labAccountId}:${params.text("Name") ?? "*"}`;
  return addTagging(call, buildAccessRequest(`sns:${operation}`, arn), "sns:TagResource");
}

export function listParameterPermissions(call: AwsApiCall): IamAccessRequest[] {
  const { operation, params, region } = call;
  const name = params.text("Name") ?? params.text("ResourceId");
  const arn =
    name === undefined
      ? "*"
      : `arn:aws:ssm:${region}:${labAccountId}:parameter/${name.replace(/^\//, "")}`;
  return addTagging(call, buildAccessRequest(`ssm:${operation}`, arn), "ssm:AddTagsToResource");
}

export function listRoute53Permissions({ operation, params }: AwsApiCall): IamAccessRequest[] {
  const id = params.text("Id");
  const type = operation === "GetChange" ? "change" : "hostedzone";
  const records = params
    .entries()
    .filter(([name]) => name.endsWith("ResourceRecordSet.Name"))
    .map(([, value]) => value.toLowerCase().replace(/\.$/, ""));
  const context =
    records.length === 0
      ? {}
      : { "route53:changeresourcerecordsetsnormalizedrecordnames": records };
  return [
    buildAccessRequest(
      `route53:${operation}`,
      id === undefined ? "*" : `arn:aws:route53:::${type}/${id}`,
      context,
    ),
  ];
}

/** The settings of a bucket that IAM names differently from the API. */
const iamNamesByBucketSetting: Readonly<Record<string, string>> = {
  BucketAccelerateConfiguration: "AccelerateConfiguration",
  BucketEncryption: "EncryptionConfiguration",
  BucketLifecycle: "LifecycleConfiguration",
  BucketLifecycleConfiguration: "LifecycleConfiguration",
  BucketReplication: "ReplicationConfiguration",
  ObjectLockConfiguration: "BucketObjectLockConfiguration",
  PublicAccessBlock: "BucketPublicAccessBlock",
};

export function listBucketPermissions({
  operation,
  params,
  request,
}: AwsApiCall): IamAccessRequest[] {
  const arn = `arn:aws:s3:::${params.text("Bucket") ?? ""}`;
  // Deleting a setting needs the permission to put it.
  const name = operation
    .replace(/^Delete/, "Put")
    .replace(/(?<=^Get|^Put).*/, (setting) => iamNamesByBucketSetting[setting] ?? setting);
  const body = request.body.toString();
  const role = /<Role>(.*?)<\/Role>/.exec(body)?.[1];
  return [
    buildAccessRequest(`s3:${name}`, arn),
    ...(operation === "CreateBucket" && body.includes("<Tag>")
      ? [buildAccessRequest("s3:TagResource", arn)]
      : []),
    ...(role === undefined ? [] : [buildAccessRequest("iam:PassRole", role)]),
  ];
}
