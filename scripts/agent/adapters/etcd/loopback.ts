/** Chooses the address at which the agent dials an etcd. */

import { networkInterfaces } from "node:os";

/**
 * Returns the loopback address for this machine's own etcd, and any other address unchanged. etcd
 * limits connections for each listener, so clients that use up those of the member's address cannot
 * lock out its agent, and with it the backups and the log archive.
 */
export function chooseDialAddress(address: string): string {
  const own = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
  return own.some((each) => each.address === address) ? "127.0.0.1" : address;
}
