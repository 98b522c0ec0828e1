/** Lets the running agent answer `status`, which spares the caller loading another agent. */

import { once } from "node:events";
import { chmod, mkdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { createServer, type Server, type ServerResponse } from "node:http";
import { dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { paths } from "../adapters/os/paths.ts";
import { writeFileDurably } from "../adapters/os/files.ts";

/** Collects the status and saves it for the launcher. Concurrent callers share one collection. */
export function createStatusCollector(
  file: string,
  collect: () => Promise<object>,
): () => Promise<object> {
  let pending: Promise<object> | undefined;
  const collectAndSave = async (): Promise<object> => {
    const status = await collect();
    // A command of an earlier release ignores the age. Null makes it reject these facts.
    await writeFile(`${file}.new`, JSON.stringify({ ...status, health: null }), {
      mode: 0o600,
    })
      .then(() => rename(`${file}.new`, file))
      .catch(() => undefined);
    return status;
  };
  return async () => (pending ??= collectAndSave().finally(() => (pending = undefined)));
}

/** Installs scripts/machine/launcher.sh, which sends `status` to the socket. */
export async function installLauncher(): Promise<void> {
  const script = await readFile(`${paths.base}/agent/launcher.sh`, "utf8");
  await writeFileDurably(paths.launcher, script, { mode: 0o755 });
}

const followIntervalMs = 2500;

async function streamStatus(
  response: ServerResponse,
  collect: () => Promise<object>,
): Promise<void> {
  while (!response.destroyed) {
    if (!response.writableNeedDrain) response.write(`${JSON.stringify(await collect())}\n`);
    await sleep(followIntervalMs);
  }
}

/** Answers HTTP requests on a Unix socket with the status; `/follow` keeps sending it. */
export async function serveStatus(socket: string, collect: () => Promise<object>): Promise<Server> {
  const server = createServer(({ url }, response) => {
    if (url === "/follow") {
      streamStatus(response, collect).catch(() => response.destroy());
      return;
    }
    void collect()
      .then((status) => response.end(JSON.stringify(status)))
      .catch(() => response.writeHead(500).end());
  });
  // Without a listener, a failure to accept a connection would end the agent.
  server.on("error", () => undefined);
  await mkdir(dirname(socket), { recursive: true });
  await rm(socket, { force: true });
  await once(server.listen(socket), "listening");
  await chmod(socket, 0o600);
  return server;
}
