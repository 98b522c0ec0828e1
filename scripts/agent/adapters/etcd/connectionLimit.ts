/** Finds out whether clients have used up the connections of this machine's etcd, and which. */

import type { ConnectionsAtLimit } from "../../../../components/contract/api/agentResponses.ts";
import { tcpPorts } from "../../../../components/contract/names/ports.ts";
import { runOrThrow } from "../os/process.ts";
import { readFreeDescriptors } from "./metrics.ts";

/** etcd accepts connections up to its limit of descriptors, less this many for its own use. */
const reservedDescriptors = 150;

const topAddressCount = 3;

async function listSockets(state: "listening" | "established", address: string): Promise<string> {
  const filter = ["state", state, "src", `${address}:${tcpPorts.client}`];
  return runOrThrow("ss", ["--no-header", "--tcp", "--numeric", ...filter]);
}

/**
 * Undefined unless etcd is at its limit. It then refuses nothing: new connections wait in the
 * kernel's accept queue. The queue alone would prove nothing, because a busy etcd has one too.
 */
export async function findConnectionsAtLimit(
  address: string,
): Promise<ConnectionsAtLimit | undefined> {
  // A listener's first column, Recv-Q, is the length of its accept queue.
  const isAnyWaiting = Number.parseInt(await listSockets("listening", address)) > 0;
  if (!isAnyWaiting || (await readFreeDescriptors(address)) > reservedDescriptors) return undefined;
  const counts = new Map<string, number>();
  for (const [remote] of (await listSockets("established", address)).matchAll(/\S+(?=:\d+ *$)/gm))
    counts.set(remote, (counts.get(remote) ?? 0) + 1);
  const holders = [...counts].map(([remote, count]) => ({ address: remote, count }));
  return {
    count: holders.reduce((sum, { count }) => sum + count, 0),
    topAddresses: holders.sort((a, b) => b.count - a.count).slice(0, topAddressCount),
  };
}
