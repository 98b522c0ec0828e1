/** Closes clients' TCP connections to this member from outside, because etcd has no call for that. */

import { tcpPorts } from "../../../../components/contract/names/ports.ts";
import type { RosterMember } from "../../cluster/record.ts";
import { runOrThrow } from "../os/process.ts";

/**
 * Runs `ss` on the clients' connections, and returns their remote ends. The members' connections are
 * left out: an agent may be waiting for a result on one, and the JSON gateway uses one.
 */
async function selectClientConnections(
  address: string,
  roster: readonly RosterMember[],
  ...flags: readonly string[]
): Promise<string[]> {
  const spared = roster.flatMap((member) => ["and", "not", "dst", member.address]);
  const filter = ["state", "established", "src", `${address}:${tcpPorts.client}`, ...spared];
  const lines = await runOrThrow("ss", [...flags, "--no-header", "--tcp", "--numeric", ...filter]);
  return lines.match(/\S+(?= *$)/gm) ?? [];
}

export async function disconnectClients(
  address: string,
  roster: readonly RosterMember[],
): Promise<void> {
  await selectClientConnections(address, roster, "--kill");
}

/** Throws if a connection stays open: `ss` succeeds even on a kernel that cannot close sockets. */
export async function disconnectClientsOrThrow(
  address: string,
  roster: readonly RosterMember[],
): Promise<void> {
  const before = new Set(await selectClientConnections(address, roster));
  await disconnectClients(address, roster);
  const left = (await selectClientConnections(address, roster)).filter((end) => before.has(end));
  if (left.length > 0) throw new Error(`\`ss --kill\` has left ${left.length} connections open`);
}
