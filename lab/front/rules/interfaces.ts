/** EC2's rules for network interfaces. */

import type { AwsApiCall } from "../call.ts";
import { AwsApiError } from "../errors.ts";
import type { MotoClients } from "../motoClients.ts";
import { validationRule, type ApiRulesByOperation } from "../rule.ts";
import { choosePrivateAddress, recordReleasedAddress } from "./addresses.ts";
import { checkSecurityGroupsInVpc, getSubnetVpcId } from "./securityGroups.ts";

async function findNetworkInterface({ params, region }: AwsApiCall, clients: MotoClients) {
  const id = params.text("NetworkInterfaceId") ?? "";
  const { NetworkInterfaces = [] } = await clients
    .ec2(region)
    .describeNetworkInterfaces({ NetworkInterfaceIds: [id] });
  return NetworkInterfaces[0];
}

/** Assigns a new interface's address, checks its groups, and refuses to delete one in use. */
export const networkInterfaceApiRules: ApiRulesByOperation = {
  "ec2:CreateNetworkInterface": {
    before: async (call, { clients }) => {
      const subnetId = call.params.text("SubnetId") ?? "";
      const wanted =
        call.params.text("PrivateIpAddress") ??
        call.params.items("PrivateIpAddresses")[0]?.text("PrivateIpAddress");
      const vpcId = await getSubnetVpcId(clients, call.region, subnetId);
      await checkSecurityGroupsInVpc(
        clients,
        call.region,
        vpcId,
        call.params.list("SecurityGroupId"),
      );
      const address = await choosePrivateAddress(clients, call.region, subnetId, wanted);
      return call.params.with({ PrivateIpAddress: address });
    },
  },
  "ec2:ModifyNetworkInterfaceAttribute": validationRule(async (call, clients) => {
    const vpcId = (await findNetworkInterface(call, clients))?.VpcId ?? "";
    await checkSecurityGroupsInVpc(
      clients,
      call.region,
      vpcId,
      call.params.list("SecurityGroupId"),
    );
  }),
  "ec2:DeleteNetworkInterface": validationRule(async (call, clients) => {
    const found = await findNetworkInterface(call, clients);
    if (found?.Attachment !== undefined) {
      throw new AwsApiError(
        "InvalidParameterValue",
        `Network interface '${found.NetworkInterfaceId ?? ""}' is currently in use.`,
      );
    }
    recordReleasedAddress(found?.SubnetId ?? "", found?.PrivateIpAddress ?? "");
  }),
};
