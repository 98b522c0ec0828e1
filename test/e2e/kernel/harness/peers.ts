/** Stand-ins for two other members, as far as the watch of the root disk sees them. */

import assert from "node:assert/strict";
import { once } from "node:events";
import https from "node:https";
import net from "node:net";
import { execa } from "execa";
import { tcpPorts } from "../../../../components/contract/names/ports.ts";
import type { Member } from "./member.ts";
import { instance, peerAddresses } from "./qemu.ts";

export interface Peers {
  /** While it is set, they answer, but their counts of heartbeats stand still. */
  areStalled: boolean;
  /** How often they were asked for their heartbeats. */
  requests: number;
}

/** Restarts the watch, and waits until it has listed the voters. */
export async function expectVoters(member: Member, voters: readonly string[]): Promise<void> {
  const log = await member.run(`systemctl restart etcd-root-disk
id=$(systemctl show -P InvocationID etcd-root-disk)
timeout 60 sh -c "until journalctl -o cat _SYSTEMD_INVOCATION_ID=$id | grep -q .; do sleep 2; done"
journalctl -o cat _SYSTEMD_INVOCATION_ID=$id`);
  assert.equal(log, `the voters are ${voters.join(" ")}`);
}

/** Runs `act` while the guest's own peer port seems to list three members. */
export async function runWithPeers<T>(
  member: Member,
  act: (peers: Peers) => Promise<T>,
): Promise<T> {
  const voters = [instance.address, ...peerAddresses];
  const pem = member.readFile("peer.pem");
  const tls = { key: pem, cert: pem, ca: member.readFile("ca.crt"), requestCert: true };
  const peers: Peers = { areStalled: false, requests: 0 };
  let heartbeats = 0;
  const timer = setInterval(() => (heartbeats += peers.areStalled ? 0 : 1), 3000);
  const members = JSON.stringify(voters.map((each) => ({ peerURLs: [`https://${each}:2380`] })));
  const memberList = https.createServer(tls, (_request, response) => response.end(members));
  const counters: net.Server[] = [];
  for (const address of peerAddresses) {
    await execa("ip", ["address", "replace", `${address}/32`, "dev", "lo"]);
    const counter = net.createServer((socket) => {
      peers.requests += 1;
      socket.on("error", () => socket.destroy()).end(`${heartbeats}\n`);
    });
    counters.push(counter);
    await once(counter.listen(tcpPorts.heartbeat, address), "listening");
  }
  await once(memberList.listen(tcpPorts.peer, peerAddresses[0]), "listening");
  try {
    const rule = `-p tcp -d ${instance.address} --dport 2380 -j DNAT --to ${peerAddresses[0]}`;
    await member.run(`iptables -t nat -A OUTPUT ${rule}`);
    await expectVoters(member, voters);
    const result = await act(peers);
    await member.run("iptables -t nat -F OUTPUT");
    return result;
  } finally {
    clearInterval(timer);
    memberList.close().closeAllConnections();
    for (const counter of counters) counter.close();
  }
}
