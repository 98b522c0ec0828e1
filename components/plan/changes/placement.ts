/**
 * Decides the zones and subnets of members. An existing member's placement is remembered and never
 * recomputed, because its volume and network interface cannot move: elsewhere it would be a new,
 * empty member.
 */

import { z } from "zod";

import type { SettingProblem } from "../../contract/util/problems.ts";
import { previousNetworkOutputsSchema } from "../../contract/stored/runRecords.ts";
import type { ComparableSettingValues } from "./immutableSettings.ts";
import {
  cidrContainsAddress,
  formatCidr,
  isAwsReservedAddress,
  parseIpv4Address,
  parseCidr,
} from "../network/ipv4.ts";
import {
  findSubnetIndex,
  maxAvailabilityZones,
  assignMemberZones,
  assignZoneSubnetIndexes,
  computeZoneSubnetCidrs,
  type MemberSummary,
  type ZonePlacement,
} from "../network/layout.ts";
import { buildPhysicalNames } from "../../contract/names/names.ts";

/** What earlier runs have already built of this cluster. */
export interface ExistingCluster {
  /** The members that have a volume and an interface. */
  readonly members: readonly MemberSummary[];
  readonly network: z.output<typeof previousNetworkOutputsSchema>;
  /**
   * Whether the VPC was created for the cluster; undefined if an older release did not record that.
   */
  readonly isOwnVpc: boolean | undefined;
  readonly vpcCidr: string | undefined;
  /**
   * The configured `kmsKeyArn`; empty if the cluster has its own key, undefined before it has any.
   */
  readonly kmsKeyArn: string | undefined;
  readonly iamPath?: string;
}

/** The settings that decide where members are placed. */
export interface PlacementSettings {
  readonly clusterName: string;
  readonly region: string;
  readonly size: number;
  readonly zones: readonly string[];
  /** The CIDR of the cluster's own VPC; empty with `existingNetwork`. */
  readonly vpcCidr: string;
  /** The id of the VPC in `existingNetwork`; empty if the cluster has its own. */
  readonly vpcId: string;
  /** Ids of an existing network's private subnets by zone. */
  readonly subnetIds: Readonly<Record<string, string>>;
  readonly memberAddresses: Readonly<Record<string, string>>;
  /** The configured `kmsKeyArn`; empty if the cluster has its own key. */
  readonly kmsKeyArn: string;
  readonly iamPath?: string;
}

export function planZonePlacement(
  existing: ExistingCluster,
  { size, zones }: PlacementSettings,
): ZonePlacement {
  const existingZones = Object.fromEntries(existing.members.map(({ name, zone }) => [name, zone]));
  const { privateSubnetIds } = existing.network;
  const places = assignMemberZones(size, zones, existingZones);
  return {
    zoneOf: Object.fromEntries(places.map(({ name, zone }) => [name, zone])),
    first: places[0]?.zone ?? "",
    blocks: assignZoneSubnetIndexes(
      [...zones, ...Object.keys(privateSubnetIds)],
      existing.network.blocks ?? inferZoneSubnetIndexes(existing),
    ),
    // Earlier subnets are kept only once there are members; until then the network may change
    // freely.
    subnets: existing.members.length === 0 ? {} : groupSubnetIdsByZone(existing.network),
  };
}

function groupSubnetIdsByZone({
  privateSubnetIds,
  publicSubnetIds,
}: ExistingCluster["network"]): ZonePlacement["subnets"] {
  return Object.fromEntries(
    Object.entries(privateSubnetIds).map(([zone, privateSubnetId]) => [
      zone,
      { privateSubnetId, publicSubnetId: publicSubnetIds[zone] ?? "" },
    ]),
  );
}

/**
 * Derives the zones' subnet indexes from members' addresses, for releases that did not record them.
 */
function inferZoneSubnetIndexes({ members, vpcCidr }: ExistingCluster): Record<string, number> {
  return Object.fromEntries(
    members.flatMap(({ zone, address }) => {
      const block = vpcCidr ? findSubnetIndex(address, vpcCidr) : undefined;
      return block === undefined ? [] : [[zone, block]];
    }),
  );
}

/** Returns the values that an existing cluster has for the immutable settings. */
export function getExistingImmutableValues(
  existing: ExistingCluster,
): ComparableSettingValues & { readonly clusterName?: string; readonly region?: string } {
  const [first] = existing.members;
  if (first === undefined) {
    return {};
  }
  const region = first.zone.slice(0, -1);
  const suffix = buildPhysicalNames("", region).group(first.name);
  const { isOwnVpc, network } = existing;
  return {
    region,
    clusterName: first.groupName.slice(0, -suffix.length),
    vpcCidr: isOwnVpc === false ? undefined : existing.vpcCidr,
    "existingNetwork.vpcId":
      isOwnVpc === undefined ? undefined : isOwnVpc ? "" : (network.vpcId ?? ""),
    "existingNetwork.subnets": isOwnVpc === true ? undefined : network.privateSubnetIds,
    memberAddresses: Object.fromEntries(
      existing.members.map(({ name, address }) => [name, address]),
    ),
    kmsKeyArn: existing.kmsKeyArn,
    iamPath: existing.iamPath,
  };
}

/** Returns the values that the program now configures for the immutable settings. */
export function getConfiguredImmutableValues(
  configured: PlacementSettings,
): ComparableSettingValues {
  const own = configured.vpcId === "";
  return {
    region: configured.region,
    clusterName: configured.clusterName,
    vpcCidr: own ? configured.vpcCidr : undefined,
    "existingNetwork.vpcId": configured.vpcId,
    "existingNetwork.subnets": own ? undefined : configured.subnetIds,
    memberAddresses: configured.memberAddresses,
    kmsKeyArn: configured.kmsKeyArn,
    iamPath: configured.iamPath,
  };
}

/** What a Network component used without EtcdCluster records for its next run. */
const standaloneNetworkStateSchema = z.object({
  network: previousNetworkOutputsSchema.prefault({}),
  first: z.string().optional(),
  fixed: z.object({ vpcCidr: z.string().optional() }).default({}),
});

/**
 * Places the subnets of a Network component used without EtcdCluster. The last run's subnets stay,
 * unless the VPC has changed.
 * @param vpcId the id of an existing VPC; empty if the component creates one
 */
export function planStandaloneNetworkZones(
  last: object,
  zones: readonly string[],
  vpcId: string,
): Omit<ZonePlacement, "zoneOf"> {
  const before = standaloneNetworkStateSchema.parse(last);
  const isSame = vpcId === "" ? before.fixed.vpcCidr !== undefined : before.network.vpcId === vpcId;
  const { network, first = zones[0] ?? "" } = isSame
    ? before
    : standaloneNetworkStateSchema.parse({});
  return {
    first,
    blocks: assignZoneSubnetIndexes(zones, network.blocks),
    subnets: groupSubnetIdsByZone(network),
  };
}

/** Refuses more zones than fit into the VPC, counting zones that still have subnets. */
export function checkZonesFitVpc(
  { blocks }: Pick<ZonePlacement, "blocks">,
  zones: readonly string[],
): SettingProblem[] {
  const kept = Object.keys(blocks).filter((zone) => !zones.includes(zone));
  return Object.keys(blocks).length <= maxAvailabilityZones
    ? []
    : [
        {
          path: "zones",
          value: zones,
          rule: `together with the zones that already have subnets (${kept.join(", ")}) there are more than the ${maxAvailabilityZones} that fit into the VPC`,
          remedy: "name fewer new ones",
        },
      ];
}

/** Checks that new zones fit into the VPC, and that new members' addresses are in their subnets. */
export function checkMemberPlacement(
  existing: ExistingCluster,
  places: ZonePlacement,
  configured: PlacementSettings,
): SettingProblem[] {
  const tooMany = checkZonesFitVpc(places, configured.zones);
  return tooMany.length > 0 || configured.vpcId !== ""
    ? tooMany
    : checkNewMemberAddresses(existing, places, configured);
}

function checkNewMemberAddresses(
  existing: ExistingCluster,
  places: ZonePlacement,
  configured: PlacementSettings,
): SettingProblem[] {
  return Object.entries(configured.memberAddresses).flatMap(([name, value]): SettingProblem[] => {
    const zone = places.zoneOf[name] ?? "";
    const block = places.blocks[zone];
    const address = parseIpv4Address(value);
    if (
      block === undefined ||
      address === undefined ||
      existing.members.some((member) => member.name === name)
    ) {
      return [];
    }
    const subnet = parseCidr(computeZoneSubnetCidrs(configured.vpcCidr, zone, block).privateCidr);
    const problem = (rule: string, remedy: string): SettingProblem[] => [
      { path: `memberAddresses.${name}`, value, rule, remedy },
    ];
    if (subnet === undefined || !cidrContainsAddress(subnet, address)) {
      return problem(
        `it is outside the private subnet of ${zone}, ${subnet === undefined ? "none" : formatCidr(subnet)}`,
        "choose one inside",
      );
    }
    return isAwsReservedAddress(subnet, address)
      ? problem(
          "AWS reserves the first four addresses of a subnet and the last one",
          "choose another",
        )
      : [];
  });
}
