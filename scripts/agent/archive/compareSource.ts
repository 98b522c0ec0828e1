/**
 * Compares a generation's source with a replay of the generation that it was taken from. bbolt has
 * no checksums for values, and a lone survivor has no other member to outvote it.
 */

import { join } from "node:path";

import { BadObjectError } from "../adapters/aws/objectStore.ts";
import type { Bucket } from "../adapters/aws/s3.ts";
import {
  compareSharedRevisions,
  type RevisionDifferences,
} from "../adapters/datadir/revisionDiff.ts";
import { findNewestRestorableBackup, listBackups, readBackupMetadata } from "../backup/store.ts";
import type { BackupInfo } from "../cluster/backupKey.ts";
import { selectLeaderUploads } from "../cluster/logArchive.ts";
import type { ClusterRecord, StoredGenerationSource } from "../cluster/record.ts";
import type { SourceDamage } from "../decisions/recovery/lossNotices.ts";
import { limitDrillReplay } from "./drill.ts";
import { listArchiveAfter, readReportedLeaders } from "./list.ts";
import { recoverFromArchive, type ArchiveReplayResult, type ReplayWorkDir } from "./replay.ts";

export type SourceComparison = SourceDamage & RevisionDifferences;

/** Undefined if the bucket has no usable backup from before the source. */
export async function compareSourceWithArchive(
  bucket: Bucket,
  { clusterUid, roster }: Pick<ClusterRecord, "clusterUid" | "roster">,
  source: StoredGenerationSource,
  workDir: ReplayWorkDir,
): Promise<SourceComparison | undefined> {
  const { generation, term, index } = source.rank;
  const names = roster.map(({ name }) => name);
  const leaders = await readReportedLeaders(bucket, generation, names);
  const { bytes } = await bucket.head(source.key);
  const replayFrom = async (backup: BackupInfo): Promise<ArchiveReplayResult> => {
    // An import is stored as a backup of generation 1.
    if ((await readBackupMetadata(bucket, backup.key))?.["cluster-uid"] !== clusterUid) {
      throw new BadObjectError(`${backup.key} was not taken in this cluster`);
    }
    const uploads = selectLeaderUploads(await listArchiveAfter(bucket, backup.rank), leaders);
    // A later leader may have replaced the source's last entries with other writes.
    const journal = uploads.filter(({ rank }) => rank.term <= term);
    const part = { upTo: index, acceptsShortLog: true, ...limitDrillReplay(bytes) };
    const base = { ...backup, journal };
    const pruning = { ...workDir, prunes: true };
    return recoverFromArchive(bucket, base, backup.rank, pruning, part);
  };
  const earlier = (await listBackups(bucket, generation)).filter(
    ({ rank }) => rank.generation === generation && rank.term <= term && rank.index <= index,
  );
  const { found, corrupt } = await findNewestRestorableBackup(earlier, replayFrom);
  for (const { key, reason } of corrupt) workDir.log(`${key} is not a usable backup: ${reason}`);
  if (found?.result.recovered === undefined) return undefined;
  const { recovered, mismatch } = found.result;
  // A replay that differs from the cluster has given later writes the wrong revisions.
  const upTo = mismatch === undefined ? Number(recovered.revision) : found.backup.revision;
  const file = join(workDir.folder, "source.db");
  await bucket.download(source.key, source.sha256, file);
  const differences = await compareSharedRevisions(recovered.file, file, upTo);
  return { backup: found.backup.key, upTo, ...differences };
}
