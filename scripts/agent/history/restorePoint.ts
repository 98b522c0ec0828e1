/** Finds the backup and log entry for a point-in-time restore. */

import { rm } from "node:fs/promises";

import type { RestorePointBoundary } from "../../../components/contract/api/pastKeys.ts";
import type { RestorePointRequest } from "../../../components/contract/api/pointRequest.ts";
import type { ReplayMismatch } from "../../../components/contract/api/replayMismatch.ts";
import type { Bucket } from "../adapters/aws/s3.ts";
import { recoverFromArchive } from "../archive/replay.ts";
import { findGaplessLog } from "../cluster/logArchive.ts";
import { findBoundaryChanges } from "./keyChanges.ts";
import type { HistorySources, HistoryWorkDir } from "./laterDatabase.ts";
import { listLeaderObjects, type ClusterRoster } from "./logWindow.ts";
import {
  createPointSearch,
  describeUploadLag,
  hasNewerBackup,
  searchPoint,
} from "./pointSearch.ts";
import type { RevisionHistory } from "./revisionHistory.ts";

/** A position in the log archive, and what a restore to that position loses. */
export interface RestorePoint {
  /** S3 key of the backup that precedes the restore point. */
  readonly copy: string;
  /** The last entry of the log that is restored. */
  readonly upTo: number;
  /** The cluster's revision at the restore point. */
  readonly revision: number;
  readonly generation: number;
  readonly lost: {
    /** Number of revisions lost in the restore point's own generation. */
    readonly revisions: number;
    /** Number of keys that the lost revisions changed. */
    readonly keys: number;
    /** When the first lost revision was known to be committed, in milliseconds since 1970. */
    readonly since?: number;
    /** Number of later generations, which the restore loses completely. */
    readonly generations: number;
    /** Whether more may be lost than is counted here: the log was not read to its end. */
    readonly isMore: boolean;
    /**
     * Number of later log entries of the same generation in the bucket. Each made at most one
     * revision.
     */
    readonly entries: number;
  };
  readonly boundary: RestorePointBoundary;
  /** Set if the state at the restore point may not be what the cluster had. */
  readonly mismatch?: ReplayMismatch;
}

/**
 * Finds a restore point in any generation. Reads the log archive from the preceding backup to a
 * little past the restore point, and changes nothing.
 */
export async function findRestorePoint(
  bucket: Bucket,
  cluster: ClusterRoster,
  request: RestorePointRequest,
  workDir: HistoryWorkDir,
): Promise<RestorePoint> {
  // Always replay, which proves that the backup can be restored.
  const search = await createPointSearch(bucket, cluster, { ...workDir, minLogBytes: Infinity });
  const { backups } = search;
  const found = await searchPoint(search, request);
  const { history, point, revision, mismatch } = found;
  const { backup, revisions, lastRevision, end } = history;
  const { generation } = backup.rank;
  const upTo =
    "index" in point ? point.index : await findLastEntryAtRevision(search, history, revision);
  // Not a refusal, because the upload of a cluster without a quorum never catches up.
  const lag = describeUploadLag(found, workDir.liveReading);
  if (lag !== undefined) workDir.log(`WARNING: ${lag}`);
  const lost = revisions.filter((each) => each.revision > revision);
  const since = lost[0]?.latestAt ?? lost[0]?.at;
  const newest = backups.find(({ rank }) => rank.generation === generation) ?? backup;
  const isCut = (revisions.at(-1)?.revision ?? lastRevision) < lastRevision;
  const isMore = isCut || history.isPartial || hasNewerBackup(end, backups);
  const tail = isMore ? await listLeaderObjects(bucket, cluster, newest.rank) : [];
  const last = Math.max(end.index, findGaplessLog(newest.rank, tail).end.index);
  return {
    copy: backup.key,
    upTo,
    revision,
    generation,
    lost: {
      revisions: Math.max(lastRevision, newest.revision) - revision,
      keys: new Set(lost.flatMap(({ changes }) => changes.map(({ key }) => key))).size,
      ...(since === undefined ? {} : { since }),
      generations: cluster.generation - generation,
      isMore,
      entries: last - upTo,
    },
    boundary: findBoundaryChanges(revisions, revision, () => true),
    ...(mismatch && { mismatch }),
  };
}

/** Finds the last log entry before the one that made the next revision. */
async function findLastEntryAtRevision(
  search: HistorySources,
  { backup, revisions, end }: RevisionHistory,
  revision: number,
): Promise<number> {
  const next = revisions.find((each) => each.revision === revision + 1);
  if (next === undefined) return end.index;
  let low = next.first.index - 1;
  let high = next.last.index - 1;
  // Several entries may have made the revision, so bisect by replaying the log with etcd.
  while (low < high) {
    const middle = Math.ceil((low + high) / 2);
    if ((await getRevisionAtEntry(search, backup, middle)) <= revision) low = middle;
    else high = middle - 1;
  }
  return low;
}

/** Replays the log up to an entry, and returns the resulting revision. */
async function getRevisionAtEntry(
  { bucket, workDir }: HistorySources,
  backup: RevisionHistory["backup"],
  upTo: number,
): Promise<number> {
  const pruning = { ...workDir, prunes: true };
  const { recovered } = await recoverFromArchive(bucket, backup, backup.rank, pruning, { upTo });
  if (recovered === undefined) throw new Error(`${backup.key} was not read`);
  await rm(recovered.file);
  return Number(recovered.revision);
}
