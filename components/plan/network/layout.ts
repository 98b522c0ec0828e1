/** Decides the subnets and the members' zones. */

import { contains, formatCidr, parseAddress, parseCidr, subBlock } from "./ipv4.ts";

/** The subnets of one zone. */
export interface ZoneSubnets {
  readonly zone: string;
  readonly publicCidr: string;
  readonly privateCidr: string;
}

/** Bits by which a subnet's prefix is longer than its VPC's: sixteen blocks, eight private and eight public. */
export const subnetBits = 4;

/** Most zones that the layout has blocks for. */
export const maxZones = 8;

/**
 * The VPC block of each zone. A zone keeps its block; new zones get the lowest free ones, in their order.
 * @param zones zones that need a block
 * @param taken blocks of the zones that already have subnets
 */
export function zoneBlocks(
  zones: readonly string[],
  taken: Readonly<Record<string, number>> = {},
): Record<string, number> {
  const blocks = { ...taken };
  for (const zone of zones) {
    const used = Object.values(blocks);
    blocks[zone] ??=
      Array.from({ length: maxZones }, (_, block) => block).find(
        (block) => !used.includes(block),
      ) ?? maxZones;
  }
  return blocks;
}

/** Subnets of the zone that has a block. The private ones are in the lower half of the VPC, the public ones in the upper half. */
export function zoneSubnets(vpcCidr: string, zone: string, block: number): ZoneSubnets {
  const vpc = parseCidr(vpcCidr);
  if (vpc === undefined || block >= maxZones) {
    throw new Error(`no room for ${zone} in ${vpcCidr}, which is laid out for ${maxZones} zones`);
  }
  return {
    zone,
    privateCidr: formatCidr(subBlock(vpc, subnetBits, block)),
    publicCidr: formatCidr(subBlock(vpc, subnetBits, maxZones + block)),
  };
}

/** The places of members and subnets. */
export interface Places {
  /** Zone of each member by name. */
  readonly zoneOf: Readonly<Record<string, string>>;
  /** Zone of the bastion and of a single NAT gateway: that of m1, which is never removed. */
  readonly first: string;
  /** VPC block by zone: the configured zones, and those that have subnets from earlier. */
  readonly blocks: Readonly<Record<string, number>>;
  /** The earlier subnets by zone, for an existing network that no longer lists them all. */
  readonly subnets: Readonly<Record<string, { privateSubnetId: string; publicSubnetId: string }>>;
}

/** A member and its zone. */
export interface MemberPlace {
  readonly name: string;
  readonly zone: string;
}

/** A member, for operators and scripts. */
export interface MemberSummary {
  /** Name of the member. */
  name: string;
  /** Availability zone. */
  zone: string;
  /** Address of its interface. */
  address: string;
  /** Id of its data volume. */
  volumeId: string;
  /** Name of its auto scaling group, which keeps one machine running. */
  groupName: string;
}

/**
 * Members m1, m2, … and their zones. An existing member stays in its zone. Each new one gets the zone with the fewest members, and among
 * equals the first in `zones`. With `zonesNeeded` zones, the loss of one never costs the quorum.
 * @param living zones of the existing members, by name
 */
export function memberPlaces(
  size: number,
  zones: readonly string[],
  living: Readonly<Record<string, string>> = {},
): MemberPlace[] {
  const places: MemberPlace[] = memberNames(size).flatMap((name) =>
    living[name] === undefined ? [] : [{ name, zone: living[name] }],
  );
  for (const name of memberNames(size).filter((each) => living[each] === undefined)) {
    const crowd = (zone: string): number => places.filter((each) => each.zone === zone).length;
    const fewest = Math.min(...zones.map(crowd));
    places.push({ name, zone: zones.find((zone) => crowd(zone) === fewest) ?? "" });
  }
  return places.sort((one, other) => Number(one.name.slice(1)) - Number(other.name.slice(1)));
}

/** m1, m2, … */
export function memberNames(size: number): string[] {
  return Array.from({ length: size }, (_, index) => `m${index + 1}`);
}

/** Valid sizes of a cluster. */
export const sizes: readonly number[] = [1, 3, 5, 7];

/** Number of members that must agree. */
export function quorum(size: number): number {
  return Math.floor(size / 2) + 1;
}

/** Number of members that may fail. */
export function toleratedFailures(size: number): number {
  return size - quorum(size);
}

/** Smallest number of zones for which the loss of any one leaves a quorum. One member survives no loss, so one zone is enough. */
export function zonesNeeded(size: number): number {
  return size === 1 ? 1 : Math.ceil(size / Math.max(1, toleratedFailures(size)));
}

/** The VPC block whose private subnet contains an address; undefined if none does. */
export function blockOfAddress(address: string, vpcCidr: string): number | undefined {
  const number = parseAddress(address);
  const block = Array.from({ length: maxZones }, (_, index) => index).find((index) => {
    const cidr = parseCidr(zoneSubnets(vpcCidr, "", index).privateCidr);
    return number !== undefined && cidr !== undefined && contains(cidr, number);
  });
  return block;
}
