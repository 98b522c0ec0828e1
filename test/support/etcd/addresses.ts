/**
 * Hands out loopback addresses. A counter is enough, because an integration file has its own
 * network namespace, and the other suites run one file at a time.
 */

import type { ClusterRecord } from "../../../scripts/agent/cluster/record.ts";

let allocated = 0;

/** An address that nothing in this process has used, so all its ports are free. */
export function allocateAddress(): string {
  allocated += 1;
  return `127.1.${allocated >> 8}.${allocated & 0xff}`;
}

/** A cluster record's roster, with a new address for each of the members m1, m2 and so on. */
export function allocateRoster(...names: string[]): ClusterRecord["roster"] {
  return names.map((name) => ({
    name,
    address: allocateAddress(),
    volumeId: `vol-0000000${name.slice(1)}`,
  }));
}
