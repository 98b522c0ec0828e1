/**
 * Decides where members are placed. A member's volume is in its zone and its interface in its subnet, so its place is remembered and never
 * computed again: in another place it would be a new, empty member.
 */

import { z } from "zod";

import type { Problem } from "../../contract/problems.ts";
import type { SettingValues } from "./changes.ts";
import { contains, formatCidr, isReserved, parseAddress, parseCidr } from "../network/ipv4.ts";
import {
  blockOfAddress,
  maxZones,
  memberPlaces,
  zoneBlocks,
  zoneSubnets,
  type MemberSummary,
  type Places,
} from "../network/layout.ts";
import { physicalNames } from "../names.ts";

/** Members in a component's outputs of an earlier run. */
export const rememberedMembers = z.object({
  members: z
    .array(
      z.object({
        name: z.string(),
        zone: z.string(),
        address: z.string(),
        volumeId: z.string(),
        groupName: z.string(),
      }),
    )
    .default([]),
});

/** The network in its component's outputs of an earlier run. */
export const rememberedNetwork = z.object({
  vpcId: z.string().optional(),
  privateSubnetIds: z.record(z.string(), z.string()).default({}),
  publicSubnetIds: z.record(z.string(), z.string()).default({}),
  /** Block of the VPC by zone. Versions up to 0.1 did not remember it. */
  blocks: z.record(z.string(), z.number()).optional(),
});

/** What exists already. */
export interface Home {
  /** The members that have a volume and an interface. */
  readonly members: readonly MemberSummary[];
  /** The network's outputs. */
  readonly network: z.output<typeof rememberedNetwork>;
  /** Whether the VPC was created for the cluster; undefined for a cluster from a version that did not remember that. */
  readonly isOwnVpc: boolean | undefined;
  /** CIDR of the VPC, if it matters. */
  readonly vpcCidr: string | undefined;
  /** ARN of the existing key that was configured; empty with the cluster's own, undefined before there is one. */
  readonly kmsKeyArn: string | undefined;
  /** Path of the members' roles. */
  readonly iamPath?: string;
}

/** The settings that decide where members are. */
export interface PlaceSettings {
  readonly clusterName: string;
  readonly region: string;
  readonly size: number;
  readonly zones: readonly string[];
  /** CIDR of the cluster's own VPC; empty in an existing network. */
  readonly vpcCidr: string;
  /** Id of an existing VPC; empty without one. */
  readonly vpcId: string;
  /** Ids of an existing network's private subnets by zone. */
  readonly subnetIds: Readonly<Record<string, string>>;
  readonly memberAddresses: Readonly<Record<string, string>>;
  /** ARN of an existing key; empty without one. */
  readonly kmsKeyArn: string;
  readonly iamPath?: string;
}

/** Decides where everything is placed. */
export function placesFor(home: Home, { size, zones }: PlaceSettings): Places {
  const living = Object.fromEntries(home.members.map(({ name, zone }) => [name, zone]));
  const { privateSubnetIds } = home.network;
  const places = memberPlaces(size, zones, living);
  return {
    zoneOf: Object.fromEntries(places.map(({ name, zone }) => [name, zone])),
    first: places[0]?.zone ?? "",
    blocks: zoneBlocks(
      [...zones, ...Object.keys(privateSubnetIds)],
      home.network.blocks ?? blocksOf(home),
    ),
    // While a network has no members, everything in it may change.
    subnets: home.members.length === 0 ? {} : subnetsOf(home.network),
  };
}

function subnetsOf({ privateSubnetIds, publicSubnetIds }: Home["network"]): Places["subnets"] {
  return Object.fromEntries(
    Object.entries(privateSubnetIds).map(([zone, privateSubnetId]) => [
      zone,
      { privateSubnetId, publicSubnetId: publicSubnetIds[zone] ?? "" },
    ]),
  );
}

/** Derived from the members' addresses if the network's outputs do not have it. */
function blocksOf({ members, vpcCidr }: Home): Record<string, number> {
  return Object.fromEntries(
    members.flatMap(({ zone, address }) => {
      const block = vpcCidr ? blockOfAddress(address, vpcCidr) : undefined;
      return block === undefined ? [] : [[zone, block]];
    }),
  );
}

/** The places that existing members keep, as settings. */
export function valuesOf(
  home: Home,
): SettingValues & { readonly clusterName?: string; readonly region?: string } {
  const [first] = home.members;
  if (first === undefined) {
    return {};
  }
  const region = first.zone.slice(0, -1);
  const suffix = physicalNames("", region).group(first.name);
  const { isOwnVpc, network } = home;
  return {
    region,
    clusterName: first.groupName.slice(0, -suffix.length),
    vpcCidr: isOwnVpc === false ? undefined : home.vpcCidr,
    "existingNetwork.vpcId":
      isOwnVpc === undefined ? undefined : isOwnVpc ? "" : (network.vpcId ?? ""),
    "existingNetwork.subnets": isOwnVpc === true ? undefined : network.privateSubnetIds,
    memberAddresses: Object.fromEntries(home.members.map(({ name, address }) => [name, address])),
    kmsKeyArn: home.kmsKeyArn,
    iamPath: home.iamPath,
  };
}

/** The same, as configured. */
export function askedValues(asked: PlaceSettings): SettingValues {
  const own = asked.vpcId === "";
  return {
    region: asked.region,
    clusterName: asked.clusterName,
    vpcCidr: own ? asked.vpcCidr : undefined,
    "existingNetwork.vpcId": asked.vpcId,
    "existingNetwork.subnets": own ? undefined : asked.subnetIds,
    memberAddresses: asked.memberAddresses,
    kmsKeyArn: asked.kmsKeyArn,
    iamPath: asked.iamPath,
  };
}

/** What a network that stands alone has left for the next run. */
const rememberedAlone = z.object({
  network: rememberedNetwork.prefault({}),
  first: z.string().optional(),
  fixed: z.object({ vpcCidr: z.string().optional() }).default({}),
});

/**
 * Where the subnets of a network without a cluster are placed. Those of the last run stay, unless they are in another VPC.
 * @param vpcId id of an existing VPC; empty for the network's own
 */
export function networkPlaces(
  last: object,
  zones: readonly string[],
  vpcId: string,
): Omit<Places, "zoneOf"> {
  const before = rememberedAlone.parse(last);
  const isSame = vpcId === "" ? before.fixed.vpcCidr !== undefined : before.network.vpcId === vpcId;
  const { network, first = zones[0] ?? "" } = isSame ? before : rememberedAlone.parse({});
  return { first, blocks: zoneBlocks(zones, network.blocks), subnets: subnetsOf(network) };
}

/** What is wrong with the number of zones, old and new. */
export function zoneCountProblems(
  { blocks }: Pick<Places, "blocks">,
  zones: readonly string[],
): Problem[] {
  const kept = Object.keys(blocks).filter((zone) => !zones.includes(zone));
  return Object.keys(blocks).length <= maxZones
    ? []
    : [
        {
          path: "zones",
          value: zones,
          rule: `together with the zones that already have subnets (${kept.join(", ")}) there are more than the ${maxZones} that fit into the VPC`,
          remedy: "name fewer new ones",
        },
      ];
}

/** What is wrong with the places of new members and zones. */
export function placeProblems(home: Home, places: Places, asked: PlaceSettings): Problem[] {
  const tooMany = zoneCountProblems(places, asked.zones);
  return tooMany.length > 0 || asked.vpcId !== "" ? tooMany : newAddresses(home, places, asked);
}

function newAddresses(home: Home, places: Places, asked: PlaceSettings): Problem[] {
  return Object.entries(asked.memberAddresses).flatMap(([name, value]): Problem[] => {
    const zone = places.zoneOf[name] ?? "";
    const block = places.blocks[zone];
    const address = parseAddress(value);
    if (
      block === undefined ||
      address === undefined ||
      home.members.some((member) => member.name === name)
    ) {
      return [];
    }
    const subnet = parseCidr(zoneSubnets(asked.vpcCidr, zone, block).privateCidr);
    const problem = (rule: string, remedy: string): Problem[] => [
      { path: `memberAddresses.${name}`, value, rule, remedy },
    ];
    if (subnet === undefined || !contains(subnet, address)) {
      return problem(
        `it is outside the private subnet of ${zone}, ${subnet === undefined ? "none" : formatCidr(subnet)}`,
        "choose one inside",
      );
    }
    return isReserved(subnet, address)
      ? problem(
          "AWS reserves the first four addresses of a subnet and the last one",
          "choose another",
        )
      : [];
  });
}
