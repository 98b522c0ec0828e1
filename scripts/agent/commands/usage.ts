/** The command `usage`: measures the keyspace in a snapshot of this machine's etcd. */

import { join } from "node:path";

import { progressLinePrefix } from "../../../components/contract/api/agentApi.ts";
import type { KeyspaceUsage } from "../../../components/contract/api/usage.ts";
import type { BboltReader } from "../adapters/datadir/bbolt.ts";
import { measureUsage } from "../adapters/datadir/usage.ts";
import { withEtcdClient, type EtcdEndpoint } from "../adapters/etcd/client.ts";
import { withLiveSnapshot } from "../adapters/etcd/pinnedDatabase.ts";
import { loadCachedApprovedState, loadMachineIdentity } from "../adapters/machine/desiredState.ts";
import { getQuotaBytes } from "../adapters/machine/etcdEnvironment.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { assertFreeSpace, withWorkFolder } from "../adapters/volume/scratch.ts";
import { withOperatorLock } from "./operatorLock.ts";

export async function runUsageCommand(prefix: string, depth: number): Promise<KeyspaceUsage> {
  const { config } = await loadCachedApprovedState(await loadMachineIdentity());
  const countKeys = (bolt: BboltReader): Promise<KeyspaceUsage> => {
    logLine(`${progressLinePrefix}counting the keys`);
    return measureUsage(bolt, Buffer.from(prefix).toString("latin1"), depth);
  };
  const checkRoom = (dbBytes: number): Promise<void> =>
    assertFreeSpace({ dbBytes, quotaBytes: getQuotaBytes(config), copies: 1 });
  const measure = async (etcd: EtcdEndpoint): Promise<KeyspaceUsage> => {
    const revision = await etcd.linearizableRead().catch((error: unknown) => {
      logLine(
        `no quorum confirms this member's data, so the newest writes may be missing: ${describeError(error)}`,
      );
    });
    const options = { address: config.address, hasQuorum: revision !== undefined, checkRoom };
    return withWorkFolder("usage", (folder) =>
      withLiveSnapshot(etcd, { ...options, copyFile: join(folder, "snapshot.db") }, countKeys),
    );
  };
  return withOperatorLock(paths.usageLock, config.member, () =>
    withEtcdClient(config.address, 5000, measure),
  );
}
