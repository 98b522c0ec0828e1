/**
 * A client that is limited to /app/, and keeps asking for more. It reads its connection from stdin,
 * and prints one line of JSON for each request that etcd has accepted or denied.
 */

import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import type { Etcd3 } from "etcd3";
import type { Connection } from "../examples/people/shop.ts";
import { clientOf, reasonOf } from "../faults/writer/endpoint.ts";

export interface BalancedConnection extends Connection {
  loadBalancerEndpoint: string;
}

export interface Answer {
  /** The endpoint's host, and `fresh` or `lasting` for the kind of connection. */
  readonly path: string;
  readonly request: keyof typeof requests;
  readonly isAccepted: boolean;
  /** Milliseconds of the wall clock, which the machines' journals share. */
  readonly sentAt: number;
  readonly answeredAt: number;
}

const [timeoutMs, pauseMs] = [1000, 300];

type Send = (client: Etcd3, options: { deadline: number }) => Promise<unknown>;

const requests = {
  read: (client, options) => client.kv.range({ key: Buffer.from("/other/secret") }, options),
  // etcd hashes a password before it checks the permission, which would keep the members busy.
  addUser: (client, options) =>
    client.auth.userAdd({ name: "stray", options: { no_password: true } }, options),
  grantRoot: (client, options) => client.auth.userGrantRole({ user: "app", role: "root" }, options),
  write: (client, options) => client.kv.put({ key: Buffer.from("/app/probe") }, options),
} satisfies Record<string, Send>;

const connection = (await json(process.stdin)) as BalancedConnection;
const tls = { ...connection, ca: connection.caCertificate };

async function sendRequests(client: Etcd3, path: string): Promise<void> {
  const sentAt = Date.now();
  const sending = Object.entries(requests).map(async ([request, send]) => {
    const reason = await send(client, { deadline: sentAt + timeoutMs }).then(() => "", reasonOf);
    // etcd looks for the user only after it has permitted the request.
    const isAccepted = reason === "" || reason.includes("user name already exists");
    if (!isAccepted && !reason.includes("permission denied")) return;
    const answer = { path, request, isAccepted, sentAt, answeredAt: Date.now() };
    process.stdout.write(`${JSON.stringify(answer)}\n`);
  });
  await Promise.all(sending);
}

async function probeEndpoint(host: string, kind: "fresh" | "lasting"): Promise<never> {
  const lasting = kind === "lasting" ? clientOf(host, tls) : undefined;
  for (;;) {
    const client = lasting ?? clientOf(host, tls);
    await sendRequests(client, `${host} ${kind}`);
    if (client !== lasting) client.close();
    await sleep(pauseMs);
  }
}

await Promise.all(
  [...connection.endpoints, connection.loadBalancerEndpoint]
    .map((endpoint) => new URL(endpoint).hostname)
    .flatMap((host) => [probeEndpoint(host, "fresh"), probeEndpoint(host, "lasting")]),
);
