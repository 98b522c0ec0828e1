/**
 * Runs a separate etcd that only applies a copied log. It has no network, its sockets are files in
 * its folder, and it never becomes leader: no lease expires, and no version is raised.
 */

import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { request } from "node:http";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { NonRetryableError, withRetries } from "../../../../components/contract/retry.ts";
import { readDatabase } from "../datadir/database.ts";

/**
 * Seconds for reading the log and applying its entries; etcd applies tens of thousands a second.
 */
const walReplayTimeoutSeconds = 900;

/** More than etcd applies on any machine. */
const maxEntriesPerMs = 100;

export interface WalReplayOptions {
  /** Data directory of the copy. */
  readonly dataDirectory: string;
  /** Folder for the sockets, and the process's working directory. */
  readonly folder: string;
  /** The folder with the etcd program. */
  readonly etcdFolder: string;
  /** Index of the last entry that etcd must apply. */
  readonly index: bigint;
  /**
   * Makes this etcd the cluster's only member, which flushes every entry to the database; otherwise
   * the last ones may be missing. Its election timeout is long, so that it never becomes leader.
   * etcd raises a lease's TTL to 1.5 election timeouts, so apply the log without this first.
   */
  readonly isForced?: boolean;
  /** Set if etcd needs so little memory that it may take more, and collect garbage less often. */
  readonly isLight?: boolean;
}

/**
 * Starts etcd on the copied data directory, waits until the whole WAL is applied, and stops etcd.
 */
export async function replayWalInSandbox(options: WalReplayOptions): Promise<void> {
  const output: Buffer[] = [];
  const child = spawnReplayEtcd(options);
  child.stderr?.on("data", (chunk: Buffer) => {
    output.push(chunk);
    // The last lines have the reason for a failure; the rest of a long log is not needed.
    if (output.length > 50) output.shift();
  });
  let ended: Error | undefined;
  child.on("error", (error) => {
    ended = error;
  });
  child.on("exit", (code, signal) => {
    ended = new Error(`etcd ended with ${code ?? signal ?? "?"}: ${extractExitReason(output)}`);
  });
  try {
    await withRetries({ timeoutSeconds: walReplayTimeoutSeconds, pauseMs: 100 }, async () => {
      if (ended !== undefined) {
        throw new NonRetryableError(ended.message);
      }
      const index = await queryMetric(options.folder, "etcd_server_proposals_applied_total");
      if (index < options.index) {
        // Each look at the metrics costs etcd milliseconds, so wait for the entries that are left.
        const left = index === 0n ? 0 : Number(options.index - index);
        await sleep(Math.min(left / maxEntriesPerMs, 2000));
        throw new Error(`etcd has applied ${index} of ${options.index} entries`);
      }
    });
    await waitUntilEntriesSaved(options);
  } finally {
    await stopReplayEtcd(child);
  }
}

/**
 * Waits until etcd has saved the applied entries: it commits to its database with a delay, and
 * without a leader it exits without committing. The index of no-op entries is saved only with
 * --force-new-cluster, so otherwise this waits one second for it. Callers check which index was
 * saved, and may rely on all revisions being saved.
 */
async function waitUntilEntriesSaved({
  dataDirectory,
  folder,
  index,
  isForced,
}: WalReplayOptions): Promise<void> {
  const database = join(dataDirectory, "member", "snap", "db");
  const applied = await queryMetric(folder, "etcd_debugging_mvcc_current_revision");
  const hasRevision = async (): Promise<void> => {
    const { revision = 1n } = await readDatabase(database);
    if (revision < applied) throw new Error(`etcd has saved ${revision} of ${applied} revisions`);
  };
  await withRetries({ timeoutSeconds: 60, pauseMs: 50 }, hasRevision);
  const isSaved = async (): Promise<void> => {
    const { consistentIndex } = await readDatabase(database);
    if (consistentIndex < index) throw new Error("not saved yet");
  };
  await withRetries({ timeoutSeconds: isForced === true ? 60 : 1, pauseMs: 50 }, isSaved).catch(
    () => undefined,
  );
}

/** Extracts why etcd exited: its error message, or the first line of a panic without the stack. */
function extractExitReason(output: readonly Buffer[]): string {
  const lines = Buffer.concat(output).toString().trim().split("\n");
  const errorLines = lines.filter((line) => /^panic: |"level":"(error|panic|fatal)"/.test(line));
  return (errorLines.length > 0 ? errorLines : lines).slice(-2).join("; ").slice(0, 1000);
}

/** Flags that make the replaying etcd the cluster's only member. */
const forceNewClusterFlags = [
  "--force-new-cluster",
  "--election-timeout",
  "50000",
  "--heartbeat-interval",
  "5000",
  "--initial-election-tick-advance=false",
];

function spawnReplayEtcd(options: WalReplayOptions): ChildProcess {
  const own = "unix://";
  return spawn(
    "unshare",
    [
      // No network; and --pdeathsig keeps etcd from running on after the agent is killed.
      "--net",
      "--",
      "setpriv",
      "--pdeathsig",
      "KILL",
      "--",
      join(options.etcdFolder, "etcd"),
      "--name",
      "survivor",
      "--data-dir",
      options.dataDirectory,
      "--log-level",
      "warn",
      // Failed writes do not change the database, so their index is saved only with the next change
      // or snapshot.
      ...(options.isForced === true ? forceNewClusterFlags : ["--snapshot-count", "10"]),
      "--listen-client-urls",
      `${own}client.sock`,
      "--advertise-client-urls",
      "http://127.0.0.1:2379",
      "--listen-peer-urls",
      `${own}peer.sock`,
      // Advertised URLs need ports, but nothing listens on them.
      "--initial-advertise-peer-urls",
      "http://127.0.0.1:2380",
      "--listen-metrics-urls",
      `${own}metrics.sock`,
      "--initial-cluster",
      "survivor=http://127.0.0.1:2380",
      // Disable the quota, because a NOSPACE alarm would stop the replay.
      "--quota-backend-bytes",
      "-1",
      // No fsync is needed: after a power failure the copy is made again.
      "--unsafe-no-fsync",
    ],
    {
      cwd: options.folder,
      env: { PATH: process.env["PATH"], ...(options.isLight === true ? { GOGC: "400" } : {}) },
      stdio: ["ignore", "ignore", "pipe"],
    },
  );
}

async function stopReplayEtcd(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null || child.pid === undefined) {
    return;
  }
  const exit = once(child, "exit");
  child.kill("SIGTERM");
  const late = setTimeout(() => child.kill("SIGKILL"), 60_000);
  await exit;
  clearTimeout(late);
}

/** An integer among the replaying etcd's metrics; 0 if it is absent. */
async function queryMetric(folder: string, name: string): Promise<bigint> {
  const socketPath = join(folder, "metrics.sock");
  const text = await new Promise<string>((resolve, reject) => {
    const call = request({ socketPath, path: "/metrics", timeout: 5000 }, (answer) => {
      let body = "";
      answer.setEncoding("utf8");
      answer.on("data", (chunk: string) => (body += chunk));
      answer.on("end", () => {
        resolve(body);
      });
    });
    call.on("timeout", () => call.destroy(new Error("etcd does not answer")));
    call.on("error", reject);
    call.end();
  });
  const value = Number(new RegExp(`^${name} (\\S+)$`, "m").exec(text)?.[1]);
  return Number.isFinite(value) ? BigInt(Math.trunc(value)) : 0n;
}
