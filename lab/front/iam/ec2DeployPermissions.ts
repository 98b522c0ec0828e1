/** Maps EC2 calls to one IAM permission for each resource that they create or refer to. */

import { labAccountId } from "../../paths.ts";
import type { AwsApiCall } from "../call.ts";
import type { MotoClients } from "../motoClients.ts";
import { ApiCallParams } from "../params.ts";
import { buildAccessRequest, buildServiceRoleRequest } from "./deployPermissions.ts";
import type { IamAccessRequest } from "./evaluate.ts";
import { buildRequestTagContext, listAdminAccessRequests, parseTagPairs } from "./organisation.ts";

const resourceTypesByIdPrefix: Readonly<Record<string, string>> = {
  ami: "image",
  eipalloc: "elastic-ip",
  eni: "network-interface",
  i: "instance",
  igw: "internet-gateway",
  key: "key-pair",
  lt: "launch-template",
  nat: "natgateway",
  rtb: "route-table",
  sg: "security-group",
  sgr: "security-group-rule",
  subnet: "subnet",
  vol: "volume",
  vpc: "vpc",
  vpce: "vpc-endpoint",
};

/** Parameters whose ids EC2 only stores, without authorising their use. */
const storedParamPattern = /^(IpPermissions|LaunchTemplateData|Tag)|ReferencedGroupId$/;

/** Finds the resources that a call refers to without giving their ids. */
async function listIndirectIds(
  { operation, params, region }: AwsApiCall,
  clients: MotoClients,
): Promise<(string | undefined)[]> {
  const ec2 = clients.ec2(region);
  const association = params.text("AssociationId");
  if (operation === "DisassociateAddress") {
    const { Addresses = [] } = await ec2.describeAddresses();
    const address = Addresses.find(({ AssociationId }) => AssociationId === association);
    return [address?.AllocationId, address?.NetworkInterfaceId];
  }
  if (association !== undefined) {
    const { RouteTables = [] } = await ec2.describeRouteTables();
    const found = RouteTables.flatMap(({ Associations = [] }) => Associations).find(
      ({ RouteTableAssociationId }) => RouteTableAssociationId === association,
    );
    return [found?.RouteTableId, found?.SubnetId];
  }
  if (!params.has("KeyName") || operation === "ImportKeyPair") return [];
  const { KeyPairs = [] } = await ec2.describeKeyPairs();
  return [KeyPairs.find(({ KeyName }) => KeyName === params.text("KeyName"))?.KeyPairId];
}

async function listExistingResourceRequests(
  call: AwsApiCall,
  clients: MotoClients,
): Promise<IamAccessRequest[]> {
  const { operation, params, region } = call;
  const named = params
    .entries()
    .filter(([name]) => /Id(\.\d+)?$/.test(name) && !storedParamPattern.test(name))
    .map(([, id]) => id);
  const resources = [...named, ...(await listIndirectIds(call, clients))].flatMap((id = "") => {
    const type = resourceTypesByIdPrefix[id.replace(/-.*/, "")];
    return type === undefined ? [] : { id, type };
  });
  if (resources.length === 0) return [];
  const Filters = [{ Name: "resource-id", Values: resources.map(({ id }) => id) }];
  const { Tags = [] } = await clients.ec2(region).describeTags({ Filters });
  return resources.map(({ id, type }) =>
    buildAccessRequest(
      `ec2:${operation}`,
      `arn:aws:ec2:${region}:${type === "image" ? "" : labAccountId}:${type}/${id}`,
      {
        ...Object.fromEntries(
          Tags.filter(({ ResourceId }) => ResourceId === id).map(({ Key = "", Value = "" }) => [
            `aws:resourcetag/${Key.toLowerCase()}`,
            [Value],
          ]),
        ),
        ...buildRequestTagContext(parseTagPairs(params.items("Tag"))),
      },
    ),
  );
}

async function listNewResourceRequests(
  call: AwsApiCall,
  clients: MotoClients,
): Promise<IamAccessRequest[]> {
  const created = (await listAdminAccessRequests(call, clients)).filter(
    ({ resource }) => resource !== "*",
  );
  const tagging = created
    .filter(({ context }) => "aws:tagkeys" in context)
    .map(({ action, resource, context }) =>
      buildAccessRequest("ec2:CreateTags", resource, {
        ...context,
        "ec2:createaction": [action.slice("ec2:".length)],
      }),
    );
  return [...created, ...tagging];
}

async function listPassRoleRequests(
  params: ApiCallParams,
  clients: MotoClients,
): Promise<IamAccessRequest[]> {
  const InstanceProfileName =
    params.text("IamInstanceProfile.Name") ??
    params.text("IamInstanceProfile.Arn")?.split("/").at(-1);
  if (InstanceProfileName === undefined) return [];
  const { InstanceProfile } = await clients.iam().getInstanceProfile({ InstanceProfileName });
  return (InstanceProfile?.Roles ?? []).map(({ Arn = "" }) =>
    buildAccessRequest("iam:PassRole", Arn),
  );
}

export async function listEc2DeployPermissions(
  call: AwsApiCall,
  clients: MotoClients,
): Promise<IamAccessRequest[]> {
  const { operation, params, region } = call;
  const requests = [
    ...(await listNewResourceRequests(call, clients)),
    ...(await listExistingResourceRequests(call, clients)),
    ...(await listPassRoleRequests(params, clients)),
    ...(params.text("PrivateDnsEnabled") === "true"
      ? [buildAccessRequest("route53:AssociateVPCWithHostedZone", "arn:aws:route53:::hostedzone/*")]
      : []),
  ];
  return requests.length > 0
    ? requests
    : [buildAccessRequest(`ec2:${operation}`, `arn:aws:ec2:${region}:${labAccountId}:*/*`)];
}

/** Setting an Auto Scaling group's launch template requires permission to launch from it. */
export async function listTemplateLaunchPermissions(
  call: AwsApiCall,
  clients: MotoClients,
): Promise<IamAccessRequest[]> {
  if (!call.params.has("LaunchTemplate")) return [];
  const template = call.params.below("LaunchTemplate");
  const { LaunchTemplateVersions: [version] = [] } = await clients
    .ec2(call.region)
    .describeLaunchTemplateVersions({
      LaunchTemplateId: template.text("LaunchTemplateId"),
      LaunchTemplateName: template.text("LaunchTemplateName"),
      Versions: [template.text("Version") ?? "$Default"],
    });
  const params = ApiCallParams.fromJson({
    ...version?.LaunchTemplateData,
    LaunchTemplateId: version?.LaunchTemplateId,
  });
  return [
    ...(await listNewResourceRequests(call, clients)),
    ...(await listExistingResourceRequests(
      { ...call, operation: "RunInstances", params },
      clients,
    )),
    ...(await listPassRoleRequests(params, clients)),
    buildServiceRoleRequest("autoscaling"),
    ...(params.has("InstanceMarketOptions") ? [buildServiceRoleRequest("spot")] : []),
  ];
}
