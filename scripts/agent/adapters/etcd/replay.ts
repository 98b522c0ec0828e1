/**
 * Runs a sandboxed etcd that only applies a copied log. It never becomes leader: no lease expires,
 * and no version is raised.
 */

import { get, type IncomingMessage } from "node:http";
import { join } from "node:path";
import { text as readText } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

import { readFileSize } from "../os/files.ts";
import {
  etcdDataPasses,
  scaleTimeoutSeconds,
} from "../../../../components/contract/limits/dataTimeout.ts";
import { isOperationalError, withRetries } from "../../../../components/contract/util/retry.ts";
import { readDatabase, readEtcdutlVersion } from "../datadir/database.ts";
import { withSandboxedEtcd, type SandboxFolders } from "./sandbox.ts";

/** Seconds for a batch of the log archive or a member's log, not counting the database. */
const walReplayTimeoutSeconds = 900;

/** More than etcd applies on any machine. */
const maxEntriesPerMs = 100;

export interface WalReplayOptions extends SandboxFolders {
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
  const flags = [
    "--listen-client-urls=unix://client.sock",
    "--listen-metrics-urls=unix://metrics.sock",
    ...buildCheckpointFlags(await readEtcdutlVersion(join(options.etcdFolder, "etcdutl"))),
    // Failed writes do not change the database, so their index is saved only with the next change
    // or snapshot.
    ...(options.isForced === true ? forceNewClusterFlags : ["--snapshot-count", "10"]),
  ];
  const env = options.isLight === true ? { GOGC: "400" } : {};
  const dbBytes = await readFileSize(join(options.dataDirectory, "member", "snap", "db"));
  const timeoutSeconds = scaleTimeoutSeconds(
    walReplayTimeoutSeconds,
    dbBytes,
    etcdDataPasses.start,
  );
  await withSandboxedEtcd({ ...options, name: "survivor", flags, env }, async (signal) => {
    const policy = { timeoutSeconds, pauseMs: 100, signal, isTransient: isOperationalError };
    await withRetries(policy, async () => {
      const index = await queryMetric(options.folder, "etcd_server_proposals_applied_total");
      if (index < options.index) {
        // Each look at the metrics costs etcd milliseconds, so wait for the entries that are left.
        const left = index === 0n ? 0 : Number(options.index - index);
        await sleep(Math.min(left / maxEntriesPerMs, 2000));
        throw new Error(`etcd has applied ${index} of ${options.index} entries`);
      }
    });
    await waitUntilEntriesSaved(options, signal);
  });
}

/**
 * Waits until etcd has saved the applied entries: it commits to its database with a delay, and
 * without a leader it exits without committing. The index of no-op entries is saved only with
 * --force-new-cluster, so otherwise this waits one second for it. Callers check which index was
 * saved, and may rely on all revisions being saved.
 */
async function waitUntilEntriesSaved(
  { dataDirectory, folder, index, isForced }: WalReplayOptions,
  signal: AbortSignal,
): Promise<void> {
  const database = join(dataDirectory, "member", "snap", "db");
  const applied = await queryMetric(folder, "etcd_debugging_mvcc_current_revision");
  const hasRevision = async (): Promise<void> => {
    const { revision = 1n } = await readDatabase(database);
    if (revision < applied) throw new Error(`etcd has saved ${revision} of ${applied} revisions`);
  };
  await withRetries(
    { timeoutSeconds: 60, pauseMs: 50, signal, isTransient: isOperationalError },
    hasRevision,
  );
  const isSaved = async (): Promise<void> => {
    const { consistentIndex } = await readDatabase(database);
    if (consistentIndex < index) throw new Error("not saved yet");
  };
  const timeoutSeconds = isForced === true ? 60 : 1;
  await withRetries(
    { timeoutSeconds, pauseMs: 50, signal, isTransient: isOperationalError },
    isSaved,
  ).catch(() => undefined);
}

/**
 * Flags that make etcd save the log's lease checkpoints. A keep-alive clears its lease's checkpoint
 * through the log, so without them a renewed lease would end early after the restore.
 */
function buildCheckpointFlags(version: string): string[] {
  return version.startsWith("3.5.")
    ? ["--experimental-enable-lease-checkpoint", "--experimental-enable-lease-checkpoint-persist"]
    : ["--feature-gates=LeaseCheckpoint=true,LeaseCheckpointPersist=true"];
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

/** An integer among the replaying etcd's metrics; 0 if it is absent. */
async function queryMetric(folder: string, name: string): Promise<bigint> {
  const socketPath = join(folder, "metrics.sock");
  const call = get({ socketPath, path: "/metrics", timeout: 5000 });
  call.on("timeout", () => call.destroy(new Error("etcd does not answer")));
  const answer = new Promise<IncomingMessage>((resolve, reject) => {
    call.on("response", resolve).on("error", reject);
  });
  const text = await readText(await answer);
  const value = Number(new RegExp(`^${name} (\\S+)$`, "m").exec(text)?.[1]);
  return Number.isFinite(value) ? BigInt(Math.trunc(value)) : 0n;
}
