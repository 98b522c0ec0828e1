/** Reads ranges as the host's `ip` prints them. */

import {
  enclosingCidr,
  formatAddress,
  overlaps,
  type Cidr,
} from "../../components/plan/network/ipv4.ts";

/** The block of a route or of an interface's address; an address alone is a block of one. */
export function bounds(text: string): Cidr {
  const cidr = enclosingCidr(text.includes("/") ? text : `${text}/32`);
  if (cidr === undefined) throw new Error(`"${text}" is not an IPv4 range`);
  return cidr;
}

/** Whether two ranges share an address. */
export function overlap(one: string, other: string): boolean {
  return overlaps(bounds(one), bounds(other));
}

/** The router's address in a subnet: the first one, as in every VPC. */
export function gateway(cidr: string): string {
  return formatAddress(bounds(cidr).first + 1);
}
