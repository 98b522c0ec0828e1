/** The command `early-source`, which the main loop starts when a majority of the volumes is lost. */

import { withRetries } from "../../../components/contract/util/retry.ts";
import { loadCachedApprovedState, loadMachineIdentity } from "../adapters/machine/desiredState.ts";
import { getQuotaBytes } from "../adapters/machine/etcdEnvironment.ts";
import { readFileSize } from "../adapters/os/files.ts";
import { withLock } from "../adapters/os/lock.ts";
import { paths } from "../adapters/os/paths.ts";
import { assertFreeSpace, withWorkFolder } from "../adapters/volume/scratch.ts";
import { DataChangedError } from "../backup/snapshotFromWal.ts";
import { prepareEarlySource } from "../recovery/earlySource.ts";

/** etcd still writes for a while if it was compacting, or has just started. */
const copyRetryPolicy = {
  pausesMs: [0, 2000, 4000, 8000],
  isTransient: (error: unknown): boolean => error instanceof DataChangedError,
};

async function prepareIfRoom(folder: string): Promise<void> {
  const machine = await loadMachineIdentity();
  const quotaBytes = getQuotaBytes((await loadCachedApprovedState(machine)).config);
  // A snapshot and its test restore must leave room for an etcd whose quorum returns.
  await assertFreeSpace({ dbBytes: await readFileSize(paths.database), quotaBytes, copies: 2 });
  await prepareEarlySource(machine, folder);
}

export async function runEarlySourceCommand(): Promise<object> {
  const prepare = (): Promise<void> => withWorkFolder("early-source", prepareIfRoom);
  await withLock(() => withRetries(copyRetryPolicy, prepare), 0, paths.earlySourceLock);
  return {};
}
