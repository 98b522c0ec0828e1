/** Opens SSH tunnels to the members' client ports. */

import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { connect, createServer, Socket, type AddressInfo } from "node:net";
import { tcpPorts } from "../../../components/contract/names/ports.ts";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { isOperationalError, withRetries } from "../../../components/contract/util/retry.ts";
import {
  requireClientTls,
  type ClientTlsCredentials,
  type ClusterStackOutputs,
} from "../stack/outputs.ts";
import { UsageError } from "../terminal/errors.ts";
import { sanitizeToOneLine } from "../terminal/untrustedText.ts";
import { bastionHostAlias } from "./sshFiles.ts";
import type { SshSession } from "./sshSession.ts";

/**
 * Returns the endpoints and the key of a client of the cluster: the operators', or a user's. A
 * named operator gets a relay instead, whose key is worthless once this process has exited. So
 * does anyone with a jump host, which may reach only the SSH port.
 */
export async function openClientAccess(
  session: SshSession,
  stack: ClusterStackOutputs,
  user?: string,
): Promise<{ endpoints: string[]; tls: ClientTlsCredentials }> {
  if (stack.operator === undefined && session.jumpHost === undefined) {
    const tls = requireClientTls(stack, user);
    return { endpoints: await openMemberTunnels(session, stack), tls };
  }
  if (user !== undefined && stack.operator === undefined)
    throw new UsageError(`--user ${user} needs the bastion: leave out --user or --jump-host`);
  if (user !== undefined)
    throw new UsageError(`--user ${user} needs Pulumi's state, which has the clients' keys`);
  return (await import("./relay.ts")).openMemberRelays(session, stack.members);
}

/**
 * Returns the members' endpoints: local ports forwarded through the bastion until this process
 * exits, or the members' own addresses if there is no bastion.
 */
async function openMemberTunnels(
  session: SshSession,
  { members, bastionHost }: ClusterStackOutputs,
): Promise<string[]> {
  if (bastionHost === "")
    return members.map(({ address }) => `https://${address}:${tcpPorts.client}`);
  await session.reachable([bastionHostAlias]);
  const local = await findFreeLocalPorts(members.length);
  const words = members.flatMap(({ address }, at) => [
    "-L",
    `127.0.0.1:${local[at] ?? 0}:${address}:${tcpPorts.client}`,
  ]);
  const argv = session.buildSshArguments(
    bastionHostAlias,
    "-N",
    "-o",
    "ExitOnForwardFailure=yes",
    ...words,
  );
  let ssh: ChildProcess | undefined;
  let stderr = "";
  const start = (): void => {
    if (session.refusals.findReason(bastionHostAlias) !== undefined) {
      setTimeout(start, 1000).unref();
      return;
    }
    // Run ssh in its own process group, so that Ctrl-C does not close the tunnel during cleanup.
    ssh = spawn("ssh", argv, { stdio: ["ignore", "ignore", "pipe"], detached: true });
    ssh.unref();
    if (ssh.stderr instanceof Socket) ssh.stderr.unref();
    ssh.stderr?.on("data", (chunk: Buffer) => (stderr = (stderr + chunk.toString()).slice(-4096)));
    session.refusals.watchProcess(bastionHostAlias, ssh);
    // Reconnect when ssh exits: the bastion may be being replaced.
    ssh.once("exit", () => setTimeout(start, 1000).unref());
  };
  start();
  process.once("exit", () => ssh?.kill());
  await waitForLocalPort(local.at(-1) ?? 0).catch((error: unknown) => {
    const cause = sanitizeToOneLine(stderr.trim()) || errorMessage(error);
    throw new Error(`the bastion accepts the login, but no tunnel opened within 20 s: ${cause}`);
  });
  return local.map((port) => `https://localhost:${port}`);
}

async function waitForLocalPort(port: number): Promise<void> {
  await withRetries({ timeoutSeconds: 20, pauseMs: 25, isTransient: isOperationalError }, () => {
    const socket = connect(port, "127.0.0.1");
    return once(socket, "connect").finally(() => socket.destroy());
  });
}

async function findFreeLocalPorts(count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(servers.map(async (server) => once(server, "listening")));
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map(async (server) => once(server.close(), "close")));
  return ports;
}
