/** The command `move-in`: prepares the source snapshot for a migration from another etcd. */

import { rm, stat } from "node:fs/promises";
import { join } from "node:path";

import type { AgentResponse } from "../../../components/contract/api/agentApi.ts";
import {
  migrationRevisionBump,
  type DatabaseFileSummary,
} from "../../../components/contract/api/migrationData.ts";
import { NonRetryableError } from "../../../components/contract/util/retry.ts";
import { bucketKeys } from "../../../components/contract/names/storage.ts";
import { requireClusterRecord } from "../adapters/aws/recordStore.ts";
import type { Bucket } from "../adapters/aws/s3.ts";
import { MalformedDatabase } from "../adapters/datadir/bbolt.ts";
import { checkDatabase, readDatabase } from "../adapters/datadir/database.ts";
import { mergeDatabases } from "../adapters/datadir/mergedDatabase.ts";
import { appendSnapshotHash, verifySnapshotHash } from "../adapters/datadir/snapshotFile.ts";
import { MalformedProtobuf } from "../adapters/datadir/wal/wireFormat.ts";
import { saveSnapshotUnlessDefragmenting } from "../adapters/etcd/snapshot.ts";
import { loadApprovedState, loadMachineIdentity } from "../adapters/machine/desiredState.ts";
import { getQuotaBytes } from "../adapters/machine/etcdEnvironment.ts";
import type { LogPosition } from "../cluster/logPosition.ts";
import type { ReplayWorkDir } from "../archive/replay.ts";
import type { SnapshotFile } from "../archive/newestSnapshot.ts";
import { uploadAndVerifySource } from "../recovery/source.ts";
import { withReplayWorkDir } from "./history.ts";
import { savePreparedSource, type PrepareRestoreAnswer } from "./prepare.ts";

/**
 * Either the hash of an uploaded snapshot of the other etcd, or the other etcd's revision, which
 * this cluster's revisions must exceed.
 */
export type MigrationSourceRequest = { readonly file: string } | { readonly above: number };

/** Prepares a source snapshot for `switch`, and changes nothing that the running cluster uses. */
export async function prepareMigrationSource(
  request: MigrationSourceRequest,
): Promise<AgentResponse<"move-in">> {
  const machine = await loadMachineIdentity();
  const { config } = await loadApprovedState(machine);
  const { bucket } = machine;
  return withReplayWorkDir(config, bucket, async (workDir) => {
    const own = join(workDir.folder, "own.db");
    await saveSnapshotUnlessDefragmenting(config.address, own);
    const ownHash = await verifySnapshotHash(own);
    const { term, consistentIndex } = await readDatabase(own);
    const index = Number(consistentIndex);
    const store = async (
      snapshot: SnapshotFile,
      rank: LogPosition,
      revision: number,
    ): Promise<PrepareRestoreAnswer> => {
      if ((await stat(snapshot.file)).size > getQuotaBytes(config)) return {};
      const damage = await checkDatabase(snapshot.file, workDir.etcdFolder);
      if (damage !== undefined) throw new Error(`the prepared data is damaged: ${damage}`);
      const source = await uploadAndVerifySource({ machine }, snapshot, rank, workDir.folder);
      return savePreparedSource({ ...source, above: revision + migrationRevisionBump });
    };
    if ("above" in request) {
      const { generation } = (await requireClusterRecord(bucket)).record;
      const rank = { generation, term: Number(term), index };
      return { ...(await store({ file: own, sha256: ownHash }, rank, request.above)), index };
    }
    const merged = join(workDir.folder, "merged.db");
    const file = await mergeUploadedSnapshot(bucket, request.file, { own, merged }, workDir);
    // Rank the merged snapshot below all of this cluster's data. A later restore reads the index as
    // an upper bound on the source's revisions.
    const rank = { generation: 1, term: 0, index: file.newest };
    const snapshot = { file: merged, sha256: await appendSnapshotHash(merged) };
    return { ...(await store(snapshot, rank, file.revision)), file, index };
  });
}

async function mergeUploadedSnapshot(
  bucket: Bucket,
  sha256: string,
  files: { readonly own: string; readonly merged: string },
  { folder, etcdFolder, log, progress, checkRoom }: ReplayWorkDir,
): Promise<DatabaseFileSummary> {
  const key = bucketKeys.movedFile(sha256);
  const theirs = join(folder, "theirs.db");
  await checkRoom?.({ key }, 0);
  await bucket.download(key, sha256, theirs);
  try {
    const { damagedMeta } = await readDatabase(theirs);
    if (damagedMeta !== undefined) log(`the file may lack its last transaction: ${damagedMeta}`);
    const damage = await checkDatabase(theirs, etcdFolder);
    if (damage !== undefined) throw new MalformedDatabase(damage);
    return await mergeDatabases({ ...files, theirs }, (count) =>
      progress?.(`${count} revisions read`),
    );
  } catch (error) {
    if (!(error instanceof MalformedDatabase || error instanceof MalformedProtobuf)) throw error;
    throw new NonRetryableError(`the file cannot be used (${error.message}): use another copy`);
  } finally {
    await Promise.all([rm(theirs), rm(files.own)]);
  }
}
