/**
 * A program that leaks gRPC connections: it makes one call on each, and holds them until its input
 * ends. It prints a line once it has dialled them all.
 */

import { once } from "node:events";
import { connect } from "node:http2";
import { createInterface } from "node:readline";
import type { ClientTls } from "../faults/writer/endpoint.ts";

const input = createInterface({ input: process.stdin }).once("close", () => process.exit());
const { addresses, count, tls } = JSON.parse(String(await once(input, "line"))) as {
  addresses: string[];
  count: number;
  tls: ClientTls;
};
const call = {
  ":method": "POST",
  ":path": "/etcdserverpb.Maintenance/Status",
  "content-type": "application/grpc",
};

/** Resolves with the answer, or after a second: a member at its limit gives none. */
async function leakConnection(address: string): Promise<void> {
  const options = { ca: tls.ca, cert: tls.certificate, key: tls.key, servername: "localhost" };
  const session = connect(`https://${address}:2379`, options).on("error", () => undefined);
  const stream = session.request(call).on("error", () => undefined);
  stream.resume().end(Buffer.alloc(5));
  await once(stream, "close", { signal: AbortSignal.timeout(1000) }).catch(() => undefined);
}

const targets = addresses.flatMap((address) => Array<string>(count).fill(address));
while (targets.length > 0) await Promise.all(targets.splice(0, 20).map(leakConnection));
console.log("leaked");
