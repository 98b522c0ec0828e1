/** Reads the keys under a prefix as they were at a restore point. */

import { rm } from "node:fs/promises";

import type { AgentResponse } from "../../../components/contract/agentApi.ts";
import type { Bucket } from "../adapters/aws/s3.ts";
import { readKeysUnderPrefix, type RevisionRange } from "../adapters/datadir/revisions.ts";
import { NonRetryableError } from "../adapters/os/retry.ts";
import { fetchBackup, listBackups } from "../backup/store.ts";
import { findGaplessLog } from "../cluster/logArchive.ts";
import { recoverFromArchive, type ReplayWorkDir } from "../archive/replay.ts";
import { getReplayedPartPath, removeLaterDatabase, type HistoryWorkDir } from "./laterDatabase.ts";
import type { ClusterRoster, LogWindow } from "./logWindow.ts";
import { findRevisionAtEntry, type RevisionHistory } from "./readHistory.ts";
import { findBoundaryChanges } from "./keyChanges.ts";
import { withRestorePoint, type RestorePointRequest } from "./restorePoint.ts";

export interface PastKeysRequest {
  readonly prefix: string;
  readonly moment: RestorePointRequest;
  /** Whether the answer includes the extra fields that planning a revert needs. */
  readonly isPlan?: boolean;
  /** The running cluster's revision, if it answers. */
  readonly live?: number | undefined;
}

/** Reads the keys at a restore point, in any generation. Changes nothing. */
export async function readPastKeys(
  bucket: Bucket,
  cluster: ClusterRoster,
  { prefix: text, moment, isPlan = false, live = 0 }: PastKeysRequest,
  workDir: HistoryWorkDir,
): Promise<AgentResponse<"keys">> {
  const prefix = Buffer.from(text).toString("latin1");
  const wanted = { moment, prefix: isPlan ? prefix : undefined };
  return withRestorePoint(bucket, cluster, wanted, workDir, async (backup, upTo, history) => {
    const known =
      "at" in moment ? history && findRevisionAtEntry(history, upTo) : moment.beforeRevision - 1;
    const { file, revision, overlay } = await findOrReplayRevision(
      bucket,
      { backup, upTo, revision: known },
      history?.confirmed,
      workDir,
    );
    try {
      const isAtEnd = upTo === findGaplessLog(backup.rank, backup.journal).end.index;
      const isBehind = backup.rank.generation === cluster.generation && revision < live;
      if ("at" in moment && isAtEnd && isBehind) {
        throw new NonRetryableError(
          `the log in the bucket ends with revision ${revision}, and the cluster is at ${live}, so writes from before that time may be missing: try again when the upload has caught up (see the alarm journal-old), or choose an earlier time`,
        );
      }
      const keys = await readKeysUnderPrefix(file, prefix, overlay);
      const past = { generation: backup.rank.generation, revision, keys };
      if (!isPlan) return past;
      const [newest] = await listBackups(bucket, cluster.generation);
      const hasBackup = newest?.rank.generation === cluster.generation;
      return {
        ...past,
        hasBackup,
        boundary: findBoundaryChanges(history?.revisions ?? [], revision, prefix),
      };
    } finally {
      await rm(file);
    }
  });
}

/**
 * Returns the databases with the keys as of a log entry, whose revision may be known. Of a later
 * database, only the changes that the log has confirmed are used: an older value may have gone
 * wrong on that one member, and a revert would write it to all.
 */
async function findOrReplayRevision(
  bucket: Bucket,
  {
    backup,
    upTo,
    revision,
  }: Omit<LogWindow, "hasMore"> & { readonly revision: number | undefined },
  confirmed: RevisionHistory["confirmed"],
  workDir: ReplayWorkDir,
): Promise<{ readonly file: string; readonly revision: number; readonly overlay?: RevisionRange }> {
  if (confirmed !== undefined && revision !== undefined && revision >= confirmed.after) {
    const file = getReplayedPartPath(confirmed.file);
    if (confirmed.after === backup.revision) {
      await workDir.checkRoom?.(backup, 0);
      await fetchBackup(bucket, backup, file, workDir.etcdFolder);
    }
    return { file, revision, overlay: { ...confirmed, upTo: revision } };
  }
  if (confirmed !== undefined) await removeLaterDatabase(confirmed.file);
  const pruning = { ...workDir, prunes: true };
  const { recovered } = await recoverFromArchive(bucket, backup, backup.rank, pruning, { upTo });
  if (recovered === undefined) {
    throw new Error(`a part of the log after ${backup.key} is damaged: choose an earlier moment`);
  }
  return { file: recovered.file, revision: Number(recovered.revision) };
}
