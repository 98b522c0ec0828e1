/** Lets the running agent answer `status`, which spares the caller loading another agent. */

import { once } from "node:events";
import { chmod, mkdir, rm } from "node:fs/promises";
import { createServer, type Server } from "node:http";
import { dirname } from "node:path";

/**
 * Answers every HTTP request on a Unix socket with a newly collected status. Callers run
 * `etcd-agent status` after any failure, and that command reports the reason.
 */
export async function serveStatus(socket: string, collect: () => Promise<object>): Promise<Server> {
  let isCollecting = false;
  const server = createServer((_, response) => {
    // Collect one status at a time: on a hung volume, each would keep one of the agent's threads.
    if (isCollecting) {
      response.writeHead(503).end();
      return;
    }
    isCollecting = true;
    void collect()
      .then((status) => response.end(JSON.stringify(status)))
      .catch(() => response.writeHead(500).end())
      .finally(() => (isCollecting = false));
  });
  // Without a listener, a failure to accept a connection would end the agent.
  server.on("error", () => undefined);
  await mkdir(dirname(socket), { recursive: true });
  await rm(socket, { force: true });
  await once(server.listen(socket), "listening");
  await chmod(socket, 0o600);
  return server;
}
