/** AWS's rules for private and elastic addresses. */

import { formatIpv4Address } from "../../../components/plan/network/ipv4.ts";
import { getLabMarkers } from "../../host/markers.ts";
import { labServiceAddresses } from "../../paths.ts";
import { AwsApiError } from "../errors.ts";
import { parseCidrParam } from "../cidr.ts";
import type { MotoClients } from "../motoClients.ts";
import type { ApiRulesByOperation } from "../rule.ts";

/**
 * AWS reserves the first four addresses of a subnet (network, router, resolver, and one spare), and
 * the last.
 */
const reservedSubnetAddressCount = 4;

/** The addresses of deleted interfaces, by subnet id. */
const releasedAddresses = new Map<string, Set<string>>();

/** AWS picks addresses at random, so a new interface must not get a deleted one's by default. */
export function recordReleasedAddress(subnetId: string, address: string): void {
  releasedAddresses.set(
    subnetId,
    (releasedAddresses.get(subnetId) ?? new Set<string>()).add(address),
  );
}

async function listUsedSubnetAddresses(
  clients: MotoClients,
  region: string,
  subnetId: string,
): Promise<Set<string>> {
  const { NetworkInterfaces = [] } = await clients.ec2(region).describeNetworkInterfaces({
    Filters: [{ Name: "subnet-id", Values: [subnetId] }],
  });
  return new Set(
    NetworkInterfaces.flatMap((one) =>
      (one.PrivateIpAddresses ?? []).map(({ PrivateIpAddress }) => PrivateIpAddress ?? ""),
    ),
  );
}

async function getSubnetRange(clients: MotoClients, region: string, subnetId: string) {
  const { Subnets = [] } = await clients.ec2(region).describeSubnets({ SubnetIds: [subnetId] });
  return parseCidrParam(Subnets[0]?.CidrBlock ?? "");
}

/**
 * Picks a new interface's address: the requested one if it is in the subnet, unreserved and free,
 * or by default the lowest free one, those of deleted interfaces last. moto would pick at random,
 * even reserved or taken addresses.
 */
export async function choosePrivateAddress(
  clients: MotoClients,
  region: string,
  subnetId: string,
  wanted?: string,
): Promise<string> {
  const range = await getSubnetRange(clients, region, subnetId);
  const taken = await listUsedSubnetAddresses(clients, region, subnetId);
  const first = range.first + reservedSubnetAddressCount;
  const last = range.last - 1;
  if (wanted !== undefined) {
    const number = parseCidrParam(`${wanted}/32`).first;
    if (number < range.first || number > range.last) {
      throw new AwsApiError(
        "InvalidParameterValue",
        `Address ${wanted} does not fall within the subnet's address range`,
      );
    }
    if (number < first || number > last) {
      throw new AwsApiError(
        "InvalidParameterValue",
        `Address ${wanted} is in subnet's reserved address range`,
      );
    }
    if (taken.has(wanted)) {
      throw new AwsApiError(
        "InvalidIPAddress.InUse",
        `The specified address ${wanted} is already in use.`,
      );
    }
    return wanted;
  }
  const released = releasedAddresses.get(subnetId) ?? new Set<string>();
  for (let number = first; number <= last; number += 1) {
    const text = formatIpv4Address(number);
    if (!taken.has(text) && !released.has(text)) return text;
  }
  const reused = [...released].find((text) => !taken.has(text));
  if (reused !== undefined) return reused;
  throw new AwsApiError(
    "InsufficientFreeAddressesInSubnet",
    `There are not enough free addresses in subnet '${subnetId}' to satisfy the requested number of instances.`,
  );
}

/** Allocates Elastic IPs from the lab's own range, up to the account's quota. */
export const elasticIpApiRules: ApiRulesByOperation = {
  "ec2:AllocateAddress": {
    before: async (call, { clients, account }) => {
      const { Addresses = [] } = await clients.ec2(call.region).describeAddresses({});
      if (Addresses.length >= account.elasticAddresses) {
        throw new AwsApiError(
          "AddressLimitExceeded",
          "The maximum number of addresses has been reached.",
        );
      }
      if (call.params.has("Address")) return undefined;
      const taken = new Set(Addresses.map(({ PublicIp }) => PublicIp));
      const range = parseCidrParam(labServiceAddresses.elasticIpRange);
      // Labs on one host share the range and cannot see each other's addresses, so each starts at
      // its own offset.
      const begin = 10 + 5 * (getLabMarkers().routeProtocol - getLabMarkers("").routeProtocol);
      for (let number = range.first + begin; number < range.last; number += 1) {
        const text = formatIpv4Address(number);
        if (!taken.has(text)) return call.params.with({ Address: text, Domain: "vpc" });
      }
      throw new AwsApiError("InsufficientAddressCapacity", "The lab has no more public addresses.");
    },
  },
};
