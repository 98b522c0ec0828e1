/** Hands out loopback ports for servers that cannot choose their own. */

import { once } from "node:events";
import { createServer, type Server } from "node:net";

/** The kernel gives no port of this range to a connection, or to a server that asks for port 0. */
const [firstPort, lastPort] = [20_000, 32_000];

async function tryListening(port: number): Promise<Server | undefined> {
  const server = createServer().listen(port, "127.0.0.1").unref();
  return once(server, "listening").then(
    () => server,
    () => undefined,
  );
}

export async function isPortFree(port: number): Promise<boolean> {
  const server = await tryListening(port);
  if (server !== undefined) await once(server.close(), "close");
  return server !== undefined;
}

/**
 * Reserves a port and the one after it until this process ends. Nothing listens on either. A
 * listener on the port before them tells other tests that they are taken.
 */
export async function reservePort(): Promise<number> {
  for (let claim = firstPort; claim < lastPort; claim += 3) {
    if ((await tryListening(claim)) === undefined) continue;
    if ((await isPortFree(claim + 1)) && (await isPortFree(claim + 2))) return claim + 1;
  }
  throw new Error(`no port from ${firstPort} to ${lastPort} is free`);
}
