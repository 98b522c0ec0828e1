/**
 * Hands out loopback addresses. A counter is enough, because an integration file has its own
 * network namespace, and the other suites run one file at a time.
 */

let allocated = 0;

/** An address that nothing in this process has used, so all its ports are free. */
export function allocateAddress(): string {
  allocated += 1;
  return `127.1.${allocated >> 8}.${allocated & 0xff}`;
}
