/** Lists the actions and request tags of an administrator's call, for service control policies. */

import { type TagSpecification } from "@aws-sdk/client-ec2";
import { labAccountId } from "../../paths.ts";
import type { AwsApiCall, AwsServiceName } from "../call.ts";
import type { ApiCallParams } from "../params.ts";
import type { MotoClients } from "../motoClients.ts";
import type { IamAccessRequest } from "./evaluate.ts";

type IamConditionContext = Record<string, readonly string[]>;
type TagPairs = readonly (readonly [key: string, value: string])[];

/** IAM action prefixes that differ from the service's signing name. */
const iamActionPrefixes: Partial<Record<AwsServiceName, string>> = { monitoring: "cloudwatch" };

/** The resource type that an EC2 operation creates, where the operation's name does not tell. */
const resourceTypeByOperation: Readonly<Record<string, string>> = {
  AllocateAddress: "elastic-ip",
  AuthorizeSecurityGroupEgress: "security-group-rule",
  AuthorizeSecurityGroupIngress: "security-group-rule",
  CreateNatGateway: "natgateway",
  ImportKeyPair: "key-pair",
};

export function parseTagPairs(tags: readonly ApiCallParams[]): TagPairs {
  return tags.map((tag) => [
    tag.text("Key") ?? tag.text("TagKey") ?? "",
    tag.text("Value") ?? tag.text("TagValue") ?? "",
  ]);
}

export function buildRequestTagContext(tags: TagPairs): IamConditionContext {
  return {
    ...Object.fromEntries(
      tags.map(([key, value]) => [`aws:requesttag/${key.toLowerCase()}`, [value]]),
    ),
    ...(tags.length === 0 ? {} : { "aws:tagkeys": tags.map(([key]) => key) }),
  };
}

/** EC2 authorises a call once for every type of resource that the call creates. */
function buildCreateAccessRequest(
  call: AwsApiCall,
  action: string,
  kind: string,
  tags: TagPairs,
): IamAccessRequest {
  const resource = `arn:aws:ec2:${call.region}:${labAccountId}:${kind}/*`;
  return { action, resource, context: buildRequestTagContext(tags) };
}

/** Lists one access request for each resource type that a launch creates, with its tags. */
function listLaunchAccessRequests(
  call: AwsApiCall,
  launch: {
    readonly spot: boolean;
    readonly newInterface: boolean;
    readonly tags: (kind: string) => TagPairs;
  },
): IamAccessRequest[] {
  const kinds = [
    "instance",
    "volume",
    ...(launch.newInterface ? ["network-interface"] : []),
    ...(launch.spot ? ["spot-instances-request"] : []),
  ];
  return kinds.map((kind) =>
    buildCreateAccessRequest(call, "ec2:RunInstances", kind, launch.tags(kind)),
  );
}

/**
 * The caller of CreateAutoScalingGroup must be allowed to launch from the group's template,
 * although a service-linked role makes the actual launches.
 */
async function listTemplateAccessRequests(
  call: AwsApiCall,
  clients: MotoClients,
): Promise<IamAccessRequest[]> {
  const template = call.params.below("LaunchTemplate");
  if (!call.params.has("LaunchTemplate")) return [];
  const { LaunchTemplateVersions = [] } = await clients
    .ec2(call.region)
    .describeLaunchTemplateVersions({
      LaunchTemplateId: template.text("LaunchTemplateId"),
      LaunchTemplateName: template.text("LaunchTemplateName"),
      Versions: [template.text("Version") ?? "$Default"],
    });
  const data = LaunchTemplateVersions[0]?.LaunchTemplateData ?? {};
  const specifications: readonly TagSpecification[] = data.TagSpecifications ?? [];
  return listLaunchAccessRequests(call, {
    spot: data.InstanceMarketOptions?.MarketType === "spot",
    newInterface: !(data.NetworkInterfaces ?? []).some(
      (one) => one.NetworkInterfaceId !== undefined,
    ),
    tags: (kind) =>
      specifications
        .filter(({ ResourceType }) => ResourceType === kind)
        .flatMap(({ Tags: TagPairs = [] }) =>
          TagPairs.map(({ Key = "", Value = "" }) => [Key, Value] as const),
        ),
  });
}

export async function listAdminAccessRequests(
  call: AwsApiCall,
  clients: MotoClients,
): Promise<IamAccessRequest[]> {
  const { service, operation, params } = call;
  const action = `${iamActionPrefixes[service] ?? service}:${operation}`;
  if (service !== "ec2") {
    const templates =
      service === "autoscaling" ? await listTemplateAccessRequests(call, clients) : [];
    return [
      {
        action,
        resource: "*",
        context: buildRequestTagContext(parseTagPairs(params.items("Tags"))),
      },
      ...templates,
    ];
  }
  const specifications = params.items("TagSpecification");
  const tags = (kind: string): TagPairs =>
    specifications
      .filter((one) => one.text("ResourceType") === kind)
      .flatMap((one) => parseTagPairs(one.items("Tag")));
  if (operation === "RunInstances") {
    return listLaunchAccessRequests(call, {
      spot: params.text("InstanceMarketOptions.MarketType") === "spot",
      newInterface: !params
        .items("NetworkInterface")
        .some((one) => one.text("NetworkInterfaceId") !== undefined),
      tags,
    });
  }
  const kind =
    resourceTypeByOperation[operation] ??
    (/^Create(?!Tags|Route$|LaunchTemplateVersion)/.test(operation)
      ? operation
          .slice("Create".length)
          .replace(/(?<!^)([A-Z])/g, "-$1")
          .toLowerCase()
      : undefined);
  return [
    kind === undefined
      ? { action, resource: "*", context: {} }
      : buildCreateAccessRequest(call, action, kind, tags(kind)),
  ];
}
