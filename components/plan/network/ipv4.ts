/** IPv4 addresses and CIDR blocks as numbers, for the component and the lab. Functions return `undefined` for text that they cannot parse. */

import ipaddr from "ipaddr.js";

const { IPv4 } = ipaddr;

/** A block of addresses. */
export interface Cidr {
  /** First address, as an unsigned 32-bit number. */
  readonly first: number;
  /** Length of the prefix, 0 to 32. */
  readonly prefix: number;
}

/** Parses a dotted quad; leading zeros are refused, because some programs read them as octal. */
export function parseAddress(text: string): number | undefined {
  if (!IPv4.isValidFourPartDecimal(text)) return undefined;
  return Buffer.from(IPv4.parse(text).toByteArray()).readUInt32BE();
}

/** Writes an address as a dotted quad. */
export function formatAddress(address: number): string {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(address);
  return new IPv4([...bytes]).toString();
}

/** Number of addresses in a block with this prefix length. */
export function blockSize(prefix: number): number {
  return 2 ** (32 - prefix);
}

/** The block around an address with a prefix length, such as an interface's `10.0.0.5/30`. */
export function enclosingCidr(text: string): Cidr | undefined {
  if (!IPv4.isValidCIDRFourPartDecimal(text)) return undefined;
  const first = parseAddress(IPv4.networkAddressFromCIDR(text).toString());
  return first === undefined ? undefined : { first, prefix: IPv4.parseCIDR(text)[1] };
}

/** Parses a block; its host bits must be zero, as AWS requires. */
export function parseCidr(text: string): Cidr | undefined {
  const cidr = enclosingCidr(text);
  return cidr !== undefined && formatCidr(cidr) === text ? cidr : undefined;
}

/** The last address of a block. */
export function lastAddress({ first, prefix }: Cidr): number {
  return first + blockSize(prefix) - 1;
}

/** Writes a block. */
export function formatCidr(cidr: Cidr): string {
  return `${formatAddress(cidr.first)}/${cidr.prefix}`;
}

/** Whether a block contains an address. */
export function contains(cidr: Cidr, address: number): boolean {
  return address >= cidr.first && address <= lastAddress(cidr);
}

/** Whether two blocks share an address. */
export function overlaps(a: Cidr, b: Cidr): boolean {
  return contains(a, b.first) || contains(b, a.first);
}

/** The same for a block as text; false if that is not a block. */
export function overlapsText(cidr: Cidr, text: string): boolean {
  const other = parseCidr(text);
  return other !== undefined && overlaps(cidr, other);
}

/** Whether one block lies within another. */
export function encloses(outer: Cidr, inner: Cidr): boolean {
  return outer.prefix <= inner.prefix && contains(outer, inner.first);
}

/** The `index`-th block whose prefix is `bits` longer than its parent's. */
export function subBlock(parent: Cidr, bits: number, index: number): Cidr {
  const prefix = parent.prefix + bits;
  if (prefix > 32 || index < 0 || index >= 2 ** bits) {
    throw new Error(`${formatCidr(parent)} has no block ${index} of ${bits} more bits`);
  }
  return { first: parent.first + index * blockSize(prefix), prefix };
}

/** Whether AWS reserves an address of a subnet: the first four and the last. */
export function isReserved(subnet: Cidr, address: number): boolean {
  const offset = address - subnet.first;
  return offset < 4 || offset === blockSize(subnet.prefix) - 1;
}
