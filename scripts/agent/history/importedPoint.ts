/** Finds a restore point in what was copied from another cluster's bucket, and replays up to it. */

import type { RestorePointRequest } from "../../../components/contract/api/pointRequest.ts";
import {
  buildImportListingKey,
  importListingSchema,
} from "../../../components/contract/stored/importListing.ts";
import { NonRetryableError } from "../../../components/contract/util/retry.ts";
import { NotCopiedError, viewThroughListing } from "../adapters/aws/listedBucket.ts";
import type { Bucket } from "../adapters/aws/s3.ts";
import { openImportedBucket, type SnapshotFile } from "../archive/newestSnapshot.ts";
import { recoverFromArchive, type ReplayWorkDir } from "../archive/replay.ts";
import { parseBackupKey } from "../cluster/backupKey.ts";
import type { RestoreCutoff } from "../decisions/facts.ts";
import { listLeaderObjects, type ClusterRoster } from "./logWindow.ts";
import { NoUsableBackupError } from "./pointSearch.ts";
import { findRestorePoint, type RestorePoint } from "./restorePoint.ts";

/** More than the 200,000 log objects that a search reads after one backup. */
const maxListingBytes = 64 * 2 ** 20;

/** The other cluster's uid, and the hash of the listing that the operator's command has stored. */
export interface ListedImport {
  readonly uid: string;
  readonly listing: string;
}

export type ImportedPointAnswer =
  { readonly point: RestorePoint } | { readonly needs: "olderBackup" | "moreLog" };

/** A restore point in an import, as `findImportedPoint` has answered it. */
export interface ImportedPoint extends ListedImport {
  readonly copy: string;
  readonly cut: RestoreCutoff;
}

async function openListedImport(
  bucket: Bucket,
  { uid, listing }: ListedImport,
): Promise<{ readonly view: Bucket; readonly cluster: ClusterRoster }> {
  const { theirs, record } = await openImportedBucket(bucket, uid);
  const key = buildImportListingKey(listing);
  const text = (await theirs.downloadToMemory(key, listing, maxListingBytes)).toString();
  const view = viewThroughListing(theirs, importListingSchema.parse(JSON.parse(text)));
  return { view, cluster: { ...record, isImported: true } };
}

/** Runs the search on the copy. If that lacks something, the operator's command copies more. */
export async function findImportedPoint(
  bucket: Bucket,
  imported: ListedImport,
  request: RestorePointRequest,
  workDir: ReplayWorkDir,
): Promise<ImportedPointAnswer> {
  const { view, cluster } = await openListedImport(bucket, imported);
  try {
    return { point: await findRestorePoint(view, cluster, request, workDir) };
  } catch (error) {
    // The listing has no backup from before the point but those that were copied.
    if (error instanceof NotCopiedError) return { needs: "moreLog" };
    if (error instanceof NoUsableBackupError) return { needs: "olderBackup" };
    if (!(error instanceof NonRetryableError)) throw error;
    throw new NonRetryableError(`in the other cluster, ${error.message}`);
  }
}

/** Makes one snapshot of the other cluster's data at a restore point. */
export async function buildSnapshotAtPoint(
  bucket: Bucket,
  point: ImportedPoint,
  workDir: ReplayWorkDir,
): Promise<SnapshotFile> {
  const { copy, cut } = point;
  const backup = parseBackupKey(copy);
  if (backup === undefined) throw new NonRetryableError(`${copy} is not a backup`);
  const { view, cluster } = await openListedImport(bucket, point);
  const journal = await listLeaderObjects(view, cluster, backup.rank, cut.index);
  const { recovered, mismatch } = await recoverFromArchive(
    view,
    { ...backup, journal },
    backup.rank,
    workDir,
    { upTo: cut.index },
  );
  if (recovered === undefined) {
    throw new NonRetryableError(
      `a part of the log after ${copy} is damaged: choose an earlier moment`,
    );
  }
  if (Number(recovered.revision) !== cut.revision) {
    throw new NonRetryableError(
      `the log up to entry ${cut.index} leads to revision ${recovered.revision}, not ${cut.revision}: nothing was restored`,
    );
  }
  return { ...recovered, mismatch };
}
