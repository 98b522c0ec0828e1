/**
 * Connects a named admin to etcd without handing out a key. Each connection is relayed over SSH to
 * a process on the member, which presents the agent's certificate. The local end has a certificate
 * of its own, which only this process trusts.
 */

import "reflect-metadata";
import { spawn } from "node:child_process";
import { KeyObject, webcrypto } from "node:crypto";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { createServer, type TLSSocket } from "node:tls";
import * as x509 from "@peculiar/x509";
import { nodeBinaryPath, pkiFiles } from "../../../components/contract/names/machinePaths.ts";
import { tcpPorts } from "../../../components/contract/names/ports.ts";
import type { ClientTlsCredentials, StackMember } from "../stack/outputs.ts";
import { type SshSession } from "./sshSession.ts";
import { encodeRemoteCommand } from "../../../components/contract/api/agentWire.ts";
import { readRemoteProgram } from "../terminal/installation.ts";

/** Creates one self-signed certificate that serves as CA, server and client certificate. */
async function createSessionCertificate(): Promise<ClientTlsCredentials> {
  const signingAlgorithm = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
  const keys = await webcrypto.subtle.generateKey(signingAlgorithm, true, ["sign", "verify"]);
  const extensions = [
    new x509.BasicConstraintsExtension(true),
    new x509.SubjectAlternativeNameExtension([{ type: "dns", value: "localhost" }]),
  ];
  const created = await x509.X509CertificateGenerator.createSelfSigned(
    { name: "CN=etcd-cluster relay", signingAlgorithm, keys, extensions },
    webcrypto,
  );
  const certificate = `${created.toString("pem")}\n`;
  const key = KeyObject.from(keys.privateKey).export({ type: "pkcs8", format: "pem" }).toString();
  return { ca: certificate, certificate, key };
}

function relayConnection(session: SshSession, member: StackMember, socket: TLSSocket): void {
  if (session.refusals.findReason(member.name) !== undefined) {
    socket.destroy();
    return;
  }
  const { clientCa, agentCertificate, agentKey } = pkiFiles;
  const protocol = socket.alpnProtocol === "h2" ? "h2" : "http/1.1";
  const target = [member.address, String(tcpPorts.client), protocol];
  const argv = [
    nodeBinaryPath,
    "-e",
    readRemoteProgram("relay.cjs"),
    ...target,
    clientCa,
    agentCertificate,
    agentKey,
  ];
  const command = encodeRemoteCommand(argv, { root: true });
  // Run ssh in its own process group, so that Ctrl-C does not close the relay during cleanup.
  const ssh = spawn("ssh", [...session.buildSshArguments(member.name, "-T"), command], {
    stdio: "pipe",
    env: { ...process.env, SHELL: "/bin/sh" },
    detached: true,
  });
  session.refusals.watchProcess(member.name, ssh);
  // The client sees any failure as a closed connection, and connects again.
  for (const part of [ssh, ssh.stdin, socket]) part.on("error", () => socket.destroy());
  socket.once("close", () => ssh.kill());
  socket.setNoDelay().pipe(ssh.stdin);
  ssh.stdout.pipe(socket);
}

/** Returns one local endpoint for each member, open until this process exits, and their key. */
export async function openMemberRelays(
  session: SshSession,
  members: readonly StackMember[],
): Promise<{ endpoints: string[]; tls: ClientTlsCredentials }> {
  await session.reachable(members.map(({ name }) => name));
  const tls = await createSessionCertificate();
  // Require the certificate, because every user of this machine can reach a loopback port.
  const options = { ca: tls.ca, cert: tls.certificate, key: tls.key, requestCert: true };
  const endpoints = members.map(async (member) => {
    const server = createServer({ ...options, ALPNProtocols: ["h2", "http/1.1"] }, (socket) => {
      relayConnection(session, member, socket);
    });
    await once(server.listen(0, "127.0.0.1").unref(), "listening");
    return `https://localhost:${(server.address() as AddressInfo).port}`;
  });
  return { endpoints: await Promise.all(endpoints), tls };
}
