/** Turns the newest data of an imported bucket into one snapshot. */

import { join } from "node:path";

import type { ReplayMismatch } from "../../../components/contract/api/replayMismatch.ts";
import { NonRetryableError } from "../../../components/contract/util/retry.ts";
import { bucketKeys } from "../../../components/contract/names/storage.ts";
import { requireClusterRecord } from "../adapters/aws/recordStore.ts";
import { BadObjectError } from "../adapters/aws/objectStore.ts";
import type { Bucket } from "../adapters/aws/s3.ts";
import { listArchiveAfter, readReportedLeaders, attachArchivedLog } from "./list.ts";
import { listBackupFacts, fetchBackup, fetchVerifiedSnapshot } from "../backup/store.ts";
import type { ClusterRecord } from "../cluster/record.ts";
import type { LogArchiveObject } from "../cluster/archiveKey.ts";
import { selectUnreportedUploads } from "../cluster/logArchive.ts";
import type { BackupCandidate, GenerationSource } from "../decisions/facts.ts";
import { rankRestoreCandidates } from "../decisions/recovery/restoreSources.ts";
import { recoverFromArchive, type ReplayWorkDir } from "./replay.ts";

/** A snapshot file in the work folder, and its hash. */
export interface SnapshotFile {
  readonly file: string;
  readonly sha256: string;
  /** Set if a replay has made the file, and is known to differ from what the cluster had. */
  readonly mismatch?: ReplayMismatch | undefined;
}

/**
 * Makes one snapshot of the newest data that an operator has copied here from another cluster's
 * bucket.
 */
export async function buildImportedSnapshot(
  bucket: Bucket,
  clusterUid: string,
  workDir: ReplayWorkDir,
  only?: string,
): Promise<SnapshotFile> {
  const { theirs, record } = await openImportedBucket(bucket, clusterUid);
  return buildNewestSnapshot(theirs, record, workDir, only);
}

/** The objects that were copied from another cluster's bucket, and that cluster's record. */
export async function openImportedBucket(
  bucket: Bucket,
  clusterUid: string,
): Promise<{ readonly theirs: Bucket; readonly record: ClusterRecord }> {
  const theirs = bucket.within(bucketKeys.imported(clusterUid));
  const { record } = await requireClusterRecord(theirs);
  if (record.clusterUid !== clusterUid) {
    throw new NonRetryableError(
      `what was copied is of cluster ${record.clusterUid}, not ${clusterUid}`,
    );
  }
  return { theirs, record };
}

/**
 * Makes one snapshot of the newest data in a bucket, as after the loss of all disks: from a backup
 * and the log after it, or from the generation's source. Damaged objects are skipped and reported.
 * Throws a Refusal if nothing is left.
 *
 * @param only key of a backup that is taken instead, without a log
 * @public bundled by the tests of imports
 */
export async function buildNewestSnapshot(
  bucket: Bucket,
  record: ClusterRecord,
  workDir: ReplayWorkDir,
  only?: string,
): Promise<SnapshotFile> {
  const unreadable = new Set<string>();
  const known = await listBackupFacts(bucket, record.generation);
  for (;;) {
    const backups =
      only === undefined
        ? await attachWholeLog(bucket, known, unreadable, record)
        : known.filter(({ key }) => key === only);
    const roll = { attestations: [], backups, unreadable: [...unreadable] };
    const [best] = rankRestoreCandidates(record, roll).filter(
      ({ name }) => only === undefined || name === only,
    );
    if (best === undefined)
      throw new NonRetryableError("there is no copy of the data that can be restored");
    const before = unreadable.size;
    const found = await fetchCopyAsSnapshot(bucket, best.source, unreadable, workDir);
    if (found !== undefined) return found;
    if (unreadable.size === before) throw new Error(`${best.name} could not be restored`);
  }
}

/** Like `attachArchivedLog`, but includes the terms before the first one with a reported leader. */
async function attachWholeLog(
  bucket: Bucket,
  known: readonly BackupCandidate[],
  unreadable: ReadonlySet<string>,
  record: ClusterRecord,
): Promise<BackupCandidate[]> {
  const names = record.roster.map(({ name }) => name);
  const leaders = await readReportedLeaders(bucket, record.generation, names);
  const unreported = async ({ rank }: BackupCandidate): Promise<LogArchiveObject[]> =>
    selectUnreportedUploads(await listArchiveAfter(bucket, rank), leaders);
  const backups = await attachArchivedLog(bucket, known, unreadable, record);
  return Promise.all(
    backups.map(async (backup) =>
      backup.journal === undefined
        ? backup
        : { ...backup, journal: [...backup.journal, ...(await unreported(backup))] },
    ),
  );
}

/**
 * Downloads a copy as one snapshot. If an object is damaged, adds its hash to `unreadable` and
 * returns undefined.
 */
async function fetchCopyAsSnapshot(
  bucket: Bucket,
  source: GenerationSource,
  unreadable: Set<string>,
  workDir: ReplayWorkDir,
): Promise<SnapshotFile | undefined> {
  const { folder, etcdFolder, log } = workDir;
  const copy = source.kind === "backup" ? source.backup : source;
  if (!("sha256" in copy)) throw new Error(`a bucket has no ${source.kind} copy`);
  const { sha256 } = copy;
  const file = join(folder, "copy.db");
  try {
    if (source.kind === "backup" && source.upTo !== undefined) {
      const result = await recoverFromArchive(bucket, source.backup, source.upTo, workDir);
      for (const each of result.unreadable) unreadable.add(each);
      return result.recovered && { ...result.recovered, mismatch: result.mismatch };
    }
    await workDir.checkRoom?.(copy, 0);
    await (source.kind === "backup"
      ? fetchBackup(bucket, source.backup, file, etcdFolder)
      : fetchVerifiedSnapshot(bucket, copy, file, etcdFolder));
    return { file, sha256 };
  } catch (error) {
    if (!(error instanceof BadObjectError)) throw error;
    log(`this copy cannot be used: ${error.message}`);
    unreadable.add(sha256);
    return undefined;
  }
}
