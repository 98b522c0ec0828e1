/**
 * Runs a separate etcd for the restore drill. It has no network, its sockets are files in its
 * folder, it does not sync its writes, and it has the lowest priority. It ends with the process
 * that started it.
 */

import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";

import { z } from "zod";

import { withRetries } from "../../../../components/contract/retry.ts";
import type { KeyCountAndHash } from "../../cluster/memberList.ts";
import { paths } from "../os/paths.ts";
import { BadObjectError } from "../aws/objectStore.ts";
import { isInputFailure, lowPriorityPrefix, runOrThrow } from "../os/process.ts";

/** Long enough for etcd to start on the largest restored database. */
const etcdStartTimeoutSeconds = 300;

/** Generous, because hashing all keys is slow. */
const etcdctlTimeoutSeconds = 120;

export const drillMemberName = "drill";

/**
 * The drill etcd's socket file. The restored data may have access control on, so the agent connects
 * with its certificate. The client uses the file's name as the TLS server name, so members'
 * certificates must contain that name.
 */
const drillSocketName = "localhost";

const { clientCa, agentCertificate, agentKey, serverCertificate, serverKey } = paths.pkiFiles;

/** A peer URL needs a port, but nothing listens on it. */
export const drillPeerUrl = "http://127.0.0.1:2380";

const hashKvOutputSchema = z
  .array(
    z.object({
      HashKV: z.object({
        hash: z.int().min(0).default(0),
        compact_revision: z.int().default(0),
      }),
    }),
  )
  .length(1);

/** etcd exited because of the restored data, not for lack of resources. */
export class RestoredEtcdStartError extends BadObjectError {}

/** Starts etcd on a restored data directory, reads what it has at a revision, and stops it. */
export async function inspectRestoredData(
  folder: string,
  dataDirectory: string,
  etcdFolder: string,
  revision: number,
): Promise<KeyCountAndHash> {
  const output: Buffer[] = [];
  const child = spawnDrillEtcd(folder, dataDirectory, etcdFolder);
  child.stderr?.on("data", (chunk: Buffer) => {
    output.push(chunk);
    // Keep only the last lines, which say why etcd exited.
    if (output.length > 50) output.shift();
  });
  const ended = new Promise<never>((_, reject) => {
    child.on("error", reject);
    child.on("exit", (code, signal) => {
      const stderr = Buffer.concat(output).toString();
      const reason = stderr.trim().split("\n").slice(-3).join("; ").slice(-1000);
      const message = `etcd ended with ${code ?? signal ?? "?"}: ${reason}`;
      const verdict = isInputFailure({ code: code ?? -1, stderr });
      reject(verdict ? new RestoredEtcdStartError(message) : new Error(message));
    });
  });
  try {
    return await Promise.race([queryKeyCountAndHash(folder, etcdFolder, revision), ended]);
  } finally {
    ended.catch(() => undefined);
    await killDrillEtcd(child);
  }
}

async function queryKeyCountAndHash(
  folder: string,
  etcdFolder: string,
  revision: number,
): Promise<KeyCountAndHash> {
  const etcdctl = async (format: "json" | "fields", ...args: readonly string[]): Promise<string> =>
    runOrThrow(
      join(etcdFolder, "etcdctl"),
      [
        "--endpoints",
        `unixs://${join(folder, drillSocketName)}`,
        "--cacert",
        clientCa,
        "--cert",
        agentCertificate,
        "--key",
        agentKey,
        "--command-timeout",
        `${etcdctlTimeoutSeconds}s`,
        "--write-out",
        format,
        ...args,
      ],
      { timeoutSeconds: etcdctlTimeoutSeconds + 10 },
    );
  await withRetries({ timeoutSeconds: etcdStartTimeoutSeconds }, async () =>
    etcdctl("json", "endpoint", "status"),
  );
  // Snapshots contain alarms, and CORRUPT would make etcd refuse every read.
  await etcdctl("json", "alarm", "disarm");
  const at = String(revision);
  // etcdctl prints a key count only in the `fields` format.
  const counted = await etcdctl(
    "fields",
    "get",
    "",
    "--prefix",
    "--count-only",
    "--consistency=s",
    "--rev",
    at,
  );
  const keys = /^"Count" : (\d+)$/m.exec(counted)?.[1];
  const printed = await etcdctl("json", "endpoint", "hashkv", "--rev", at);
  const [found] = hashKvOutputSchema.parse(JSON.parse(printed));
  if (found === undefined || keys === undefined) {
    throw new Error("etcdctl printed no count or no hash");
  }
  const { hash, compact_revision: compacted } = found.HashKV;
  return { keys: Number(keys), hash: String(hash), compactRevision: String(compacted) };
}

function spawnDrillEtcd(folder: string, dataDirectory: string, etcdFolder: string): ChildProcess {
  const [first, ...rest] = lowPriorityPrefix;
  return spawn(
    first,
    [
      ...rest,
      "unshare",
      "--net",
      "--",
      "setpriv",
      "--pdeathsig",
      "KILL",
      "--",
      join(etcdFolder, "etcd"),
      "--name",
      drillMemberName,
      "--data-dir",
      dataDirectory,
      "--listen-client-urls",
      `unixs://${drillSocketName}`,
      "--client-cert-auth",
      "--trusted-ca-file",
      clientCa,
      "--cert-file",
      serverCertificate,
      "--key-file",
      serverKey,
      "--advertise-client-urls",
      "http://127.0.0.1:2379",
      "--listen-peer-urls",
      "unix://peer.sock",
      "--initial-advertise-peer-urls",
      drillPeerUrl,
      "--initial-cluster",
      `${drillMemberName}=${drillPeerUrl}`,
      "--quota-backend-bytes",
      "-1",
      "--unsafe-no-fsync",
      "--log-level",
      "warn",
    ],
    { cwd: folder, env: { PATH: process.env["PATH"] }, stdio: ["ignore", "ignore", "pipe"] },
  );
}

async function killDrillEtcd(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null || child.pid === undefined) {
    return;
  }
  const exit = once(child, "exit");
  // SIGKILL is safe, because the drill's data is discarded.
  child.kill("SIGKILL");
  await exit;
}
