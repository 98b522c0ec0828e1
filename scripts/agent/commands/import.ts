/**
 * The commands `import` and `imported-moment`: turn data copied from another cluster's bucket into
 * a backup of this cluster, and find a restore point in it.
 */

import type { RestorePointRequest } from "../../../components/contract/api/pointRequest.ts";
import { bucketKeys } from "../../../components/contract/names/storage.ts";
import { requireClusterRecord } from "../adapters/aws/recordStore.ts";
import { readDatabase } from "../adapters/datadir/database.ts";
import { cleanImportedSnapshot } from "../adapters/datadir/importedSnapshot.ts";
import { loadApprovedState, loadMachineIdentity } from "../adapters/machine/desiredState.ts";
import { getQuotaBytes } from "../adapters/machine/etcdEnvironment.ts";
import { buildCopyMetadata } from "../backup/store.ts";
import { describeSnapshotAsBackup } from "../backup/take.ts";
import type { ReplayWorkDir } from "../archive/replay.ts";
import { buildImportedSnapshot } from "../archive/newestSnapshot.ts";
import {
  findImportedPoint,
  type ImportedPointAnswer,
  type ListedImport,
} from "../history/importedPoint.ts";
import { withReplayWorkDir } from "./history.ts";

/** The output of the agent's `import` command. */
export interface ImportAnswer {
  /** The backup's key, for `restore --copy`. */
  readonly key: string;
  readonly revision: number;
}

/**
 * An imported backup always ranks as generation 1: generations count within one cluster only, and
 * everything that this cluster writes after the restore (generation 2 and later) must rank as
 * newer.
 *
 * @param only key of the backup to import; by default the newest backup and the log after it
 */
export async function importAsBackup(clusterUid: string, only?: string): Promise<ImportAnswer> {
  const machine = await loadMachineIdentity();
  // Reading the approved state also sets the tags and KMS key with which the backup is stored.
  const { config } = await loadApprovedState(machine);
  const { bucket, member } = machine;
  const isOwn = (await requireClusterRecord(bucket)).record.clusterUid === clusterUid;
  const theirs = bucket.within(bucketKeys.imported(clusterUid));
  const convert = async (workDir: ReplayWorkDir): Promise<ImportAnswer> => {
    const erasing = { ...workDir, erasesFreePages: true };
    const snapshot = await buildImportedSnapshot(bucket, clusterUid, erasing, only);
    const { file, sha256 } = await cleanImportedSnapshot(snapshot, isOwn, workDir.log);
    const backup = describeSnapshotAsBackup(
      member,
      { generation: 1 },
      await readDatabase(file),
      sha256,
    );
    // An existing object under this key has the same hash in its name, and is verified on restore.
    await bucket.upload(backup.key, file, { sha256, metadata: buildCopyMetadata(config) });
    return { key: backup.key, revision: backup.revision };
  };
  return withReplayWorkDir(config, theirs, convert, getQuotaBytes(config));
}

/** Needs no log archive of this cluster, and compares nothing with its etcd. */
export async function runImportedPointCommand(
  imported: ListedImport,
  request: RestorePointRequest,
): Promise<ImportedPointAnswer> {
  const machine = await loadMachineIdentity();
  const { config } = await loadApprovedState(machine);
  const { bucket } = machine;
  return withReplayWorkDir(config, bucket.within(bucketKeys.imported(imported.uid)), (workDir) =>
    findImportedPoint(bucket, imported, request, workDir),
  );
}
