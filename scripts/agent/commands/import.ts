/** The command `import`: makes a backup of this cluster from what an operator has copied of another cluster's bucket. */

import { storage } from "../../../components/contract/storage.ts";
import { readDatabase } from "../adapters/datadir/database.ts";
import { approvedState, thisMachine } from "../adapters/machine/desiredState.ts";
import { quotaOf } from "../adapters/machine/etcdEnvironment.ts";
import { backupOf } from "../backup/take.ts";
import type { Workshop } from "../recovery/fromArchive.ts";
import { importedCopy } from "../recovery/newestCopy.ts";
import { replayed } from "./history.ts";

/** What `import` prints. */
export interface ImportAnswer {
  /** The backup's key, for `restore --copy`. */
  readonly key: string;
  readonly revision: number;
}

/**
 * The backup is of generation 1, whatever its own cluster had: generations count within one cluster only, and everything that this cluster
 * writes after the restore, from generation 2 on, must rank as newer.
 *
 * @param only key of the one backup to use; otherwise the newest, and the log after it
 */
export async function importCopy(clusterUid: string, only?: string): Promise<ImportAnswer> {
  const machine = await thisMachine();
  // Reading it also decides with which tags and key the backup is stored.
  const { config } = await approvedState(machine);
  const { bucket, member } = machine;
  const theirs = bucket.within(storage.imported(clusterUid));
  const convert = async (workshop: Workshop): Promise<ImportAnswer> => {
    const { file, sha256 } = await importedCopy(bucket, clusterUid, workshop, only);
    const backup = backupOf(member, { generation: 1 }, await readDatabase(file), sha256);
    // One that exists has the same hash in its name, and is checked when it is restored.
    await bucket.upload(backup.key, file, { sha256 });
    return { key: backup.key, revision: backup.revision };
  };
  return replayed(config, theirs, convert, quotaOf(config));
}
