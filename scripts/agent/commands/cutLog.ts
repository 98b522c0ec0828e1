/** The command `cut-log`: prepares this member's data up to the first entry that crashes etcd. */

import { existsSync } from "node:fs";
import { cp, rm } from "node:fs/promises";
import { join } from "node:path";

import type { AgentResponse } from "../../../components/contract/api/agentApi.ts";
import { requireClusterRecord } from "../adapters/aws/recordStore.ts";
import { readAgentTls } from "../adapters/etcd/client.ts";
import { loadApprovedState, loadMachineIdentity } from "../adapters/machine/desiredState.ts";
import { withLock } from "../adapters/os/lock.ts";
import { paths } from "../adapters/os/paths.ts";
import { startEtcd, stopEtcd } from "../adapters/os/systemd.ts";
import { readVolumeMarker } from "../adapters/volume/filesystem.ts";
import { checkSurvivorAgainstArchive } from "../archive/survivorCheck.ts";
import { snapshotSurvivorData } from "../backup/snapshotFromWal.ts";
import type { ClusterRecord } from "../cluster/record.ts";
import { queryPeerMemberLists } from "../consistency/peers.ts";
import { findBadEntry } from "../recovery/badEntry.ts";
import { RecoveryCache } from "../recovery/context.ts";
import { listRestoreCandidates } from "../recovery/copies.ts";
import { uploadAndVerifySource } from "../recovery/source.ts";
import { withReplayWorkDir } from "./history.ts";
import { savePreparedSource } from "./prepare.ts";
import { assertFreeSpace } from "../adapters/volume/scratch.ts";
import { readFileSize } from "../adapters/os/files.ts";
import { describeError } from "../adapters/os/log.ts";

/** Works on a copy of the data. Nothing uses the source until `switch` names it in the record. */
export async function cutLogAtBadEntry(uploads: boolean): Promise<AgentResponse<"cut-log">> {
  const machine = await loadMachineIdentity();
  const { bucket } = machine;
  const { config } = await loadApprovedState(machine);
  const { record } = await requireClusterRecord(bucket);
  return withReplayWorkDir(config, bucket, async ({ folder, etcdFolder, log }) => {
    const dataDirectory = join(folder, "stopped");
    await withLock(() => copyStoppedData(record, dataDirectory), 300);
    const options = { dataDirectory, workFolder: join(folder, "replay"), etcdFolder, log };
    const found = await findBadEntry(options);
    if (found === undefined) return {};
    const badEntry = { ...found, index: Number(found.index), lastIndex: Number(found.lastIndex) };
    if (!uploads) return { badEntry };
    const snapshot = await snapshotSurvivorData({
      ...options,
      upTo: found.index - 1n,
      erasesFreePages: true,
    });
    await rm(dataDirectory, { recursive: true });
    const { generation } = record;
    const rank = { generation, term: Number(snapshot.term), index: Number(snapshot.index) };
    const context = { machine, processState: new RecoveryCache() };
    const { candidates } = await listRestoreCandidates(context, record, [], { copy: undefined });
    const backups = candidates.flatMap(({ source }) => ("backup" in source ? source.backup : []));
    const reached = { ...rank, revision: Number(snapshot.revision) };
    const mismatch = await checkSurvivorAgainstArchive(bucket, backups, reached, folder);
    const own = { ...snapshot, mismatch, isOwnData: true };
    const source = await uploadAndVerifySource(context, own, rank, folder);
    return { badEntry, ...(await savePreparedSource(source)) };
  });
}

/** etcd is stopped meanwhile, because each of its starts writes to the files. */
async function copyStoppedData({ roster, generation }: ClusterRecord, to: string): Promise<void> {
  const addresses = roster.map(({ address }) => address);
  if ((await queryPeerMemberLists(addresses, await readAgentTls())).length > 0) {
    throw new Error("the cluster has a quorum again");
  }
  if ((await readVolumeMarker())?.generation !== generation) {
    throw new Error(`this volume has no data of generation ${generation}`);
  }
  await assertFreeSpace({
    dbBytes: await readFileSize(paths.database),
    quotaBytes: 0,
    copies: 2,
  }).catch((cause: unknown) => {
    throw new Error(`${describeError(cause)}. Remedy: raise volumeSizeGiB`, { cause });
  });
  const wasPermitted = existsSync(paths.permit);
  await stopEtcd(2000);
  try {
    await cp(paths.data, to, { recursive: true, filter: (file) => !file.endsWith(".tmp") });
  } finally {
    if (wasPermitted) await startEtcd();
  }
}
