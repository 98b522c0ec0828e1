/** Closes clients' TCP connections to this member from outside, because etcd has no call for that. */

import { tcpPorts } from "../../../../components/contract/names/ports.ts";
import { withRetries } from "../../../../components/contract/util/retry.ts";
import type { RosterMember } from "../../cluster/record.ts";
import { ProgramFailed, runProgram, type ProgramResult } from "../os/process.ts";

/**
 * Runs `ss` on the clients' connections. The members' connections are left out: an agent may be
 * waiting for a result on one, and the JSON gateway uses one.
 */
async function runSsOnClients(
  address: string,
  roster: readonly RosterMember[],
  flag: "--kill" | "--extended",
): Promise<ProgramResult> {
  const spared = roster.flatMap((member) => ["and", "not", "dst", member.address]);
  const filter = ["state", "established", "src", `${address}:${tcpPorts.client}`, ...spared];
  const ran = await runProgram("ss", [flag, "--no-header", "--tcp", "--numeric", ...filter]);
  if (ran.code !== 0) throw new ProgramFailed(`ss ${flag}`, ran);
  return ran;
}

/**
 * The kernel never reuses a socket's cookie. Address and port would not identify a connection,
 * because a client that redials at once can get a port that was just freed.
 */
async function listSocketCookies(
  address: string,
  roster: readonly RosterMember[],
): Promise<string[]> {
  return (await runSsOnClients(address, roster, "--extended")).stdout.match(/\bsk:\w+/g) ?? [];
}

export async function disconnectClients(
  address: string,
  roster: readonly RosterMember[],
): Promise<void> {
  await runSsOnClients(address, roster, "--kill");
}

/**
 * Throws if a connection stays open: `ss` succeeds even on a kernel that cannot close sockets. It
 * may also skip one, because the kernel lists sockets in batches, by their place in a changing table.
 */
export async function disconnectClientsOrThrow(
  address: string,
  roster: readonly RosterMember[],
): Promise<void> {
  const before = new Set(await listSocketCookies(address, roster));
  const killAndList = async (): Promise<{ stderr: string; left: string[] }> => {
    const { stderr } = await runSsOnClients(address, roster, "--kill");
    const after = await listSocketCookies(address, roster);
    return { stderr, left: after.filter((cookie) => before.has(cookie)) };
  };
  const { stderr, left } = await withRetries(
    { pausesMs: [0, 0], isPending: (result) => result.left.length > 0 },
    killAndList,
  );
  if (left.length === 0) return;
  const [complaint = ""] = stderr.split("\n");
  throw new Error(
    `\`ss --kill\` has left ${left.length} connections open${complaint && `: ${complaint}`}`,
  );
}
