/** The command `usage`: measures the keyspace in a snapshot of this machine's etcd. */

import { readdir } from "node:fs/promises";
import { dirname, join } from "node:path";

import { progressLinePrefix } from "../../../components/contract/agentApi.ts";
import type { KeyspaceUsage } from "../../../components/contract/usage.ts";
import { measureUsage } from "../adapters/datadir/usage.ts";
import { withEtcdClient } from "../adapters/etcd/client.ts";
import { saveSnapshot } from "../adapters/etcd/snapshot.ts";
import { loadCachedApprovedState, loadMachineIdentity } from "../adapters/machine/desiredState.ts";
import { getQuotaBytes } from "../adapters/machine/etcdEnvironment.ts";
import { withLock } from "../adapters/os/lock.ts";
import { logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { assertFreeSpace, withWorkFolder } from "../adapters/volume/scratch.ts";

/** How long to wait for another run, which continues even if its operator's command is killed. */
const usageLockWaitSeconds = 900;

const defragPollMs = 250;

export async function runUsageCommand(prefix: string, depth: number): Promise<KeyspaceUsage> {
  const { config } = await loadCachedApprovedState(await loadMachineIdentity());
  const measure = async (folder: string): Promise<KeyspaceUsage> => {
    const { dbSizeBytes: dbBytes } = await withEtcdClient(config.address, 5000, async (etcd) => {
      await etcd.linearizableRead().catch(() => {
        logLine("no quorum confirms this member's data, so the newest writes may be missing");
      });
      return etcd.status();
    });
    await assertFreeSpace({ dbBytes, quotaBytes: getQuotaBytes(config), copies: 1 });
    const file = join(folder, "snapshot.db");
    await saveSnapshotUnlessDefragmenting(config.address, file);
    logLine(`${progressLinePrefix}counting the keys`);
    return measureUsage(file, Buffer.from(prefix).toString("latin1"), depth);
  };
  return withLock(() => withWorkFolder("usage", measure), usageLockWaitSeconds, paths.usageLock);
}

/**
 * Gives up when a defragmentation starts, because that waits for every open snapshot, and the
 * member serves nothing meanwhile. etcd gives each attempt's temporary database a new name.
 */
async function saveSnapshotUnlessDefragmenting(address: string, file: string): Promise<void> {
  const listFiles = (): Promise<string[]> => readdir(dirname(paths.database)).catch(() => []);
  const before = await listFiles();
  const defragmentation = new AbortController();
  const poll = setInterval(() => {
    void listFiles().then((names) => {
      if (names.some((name) => name.startsWith("db.tmp") && !before.includes(name))) {
        defragmentation.abort();
      }
    });
  }, defragPollMs);
  try {
    await saveSnapshot(address, file, defragmentation.signal);
  } catch (error) {
    if (!defragmentation.signal.aborted) throw error;
    throw new Error("a defragmentation has started on this member: run the command again", {
      cause: error,
    });
  } finally {
    clearInterval(poll);
  }
}
