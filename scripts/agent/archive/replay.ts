/** Replays the log archive on top of a backup, and produces one snapshot. */

import { rm } from "node:fs/promises";
import { join } from "node:path";

import { verboseLinePrefix } from "../../../components/contract/stored/events.ts";
import {
  describeReplayMismatch,
  type ReplayMismatch,
} from "../../../components/contract/api/replayMismatch.ts";
import type { Bucket } from "../adapters/aws/s3.ts";
import { readDatabase } from "../adapters/datadir/database.ts";
import { pruneDatabase, type PruneState } from "../adapters/datadir/prune.ts";
import type { ApplyLogFunction } from "./batchedLog.ts";
import {
  buildDataDirFromArchive,
  type ArchiveDownloadResult,
  type LogReplayRange,
} from "./download.ts";
import { sumArchivedLogBytes } from "../cluster/logArchive.ts";
import { compareLogPositions, type LogPosition } from "../cluster/logPosition.ts";
import { findReplayMismatch, type RevisionReading } from "../cluster/revisionReadings.ts";
import type { BackupCandidate } from "../decisions/facts.ts";
import {
  applyCopiedWal,
  snapshotSurvivorData,
  type RecoveredSnapshot,
} from "../backup/snapshotFromWal.ts";

/** The work folder, etcd programs and logging for a replay of the log archive. */
export interface ReplayWorkDir {
  /** An existing folder with free space for three copies of the database. */
  readonly folder: string;
  readonly etcdFolder: string;
  readonly log: (line: string) => void;
  /** Receives a progress line after each batch of a long log is applied. */
  readonly progress?: (line: string) => void;
  /** Throws if the work folder lacks space for the backup and this many bytes of log. */
  readonly checkRoom?: (backup: Pick<BackupCandidate, "key">, logBytes: number) => Promise<void>;
  /** Drops overwritten and deleted revisions after each batch, so that the database stays small. */
  readonly prunes?: boolean;
  /** Set for a snapshot that goes into the bucket, where no deleted value should. */
  readonly erasesFreePages?: boolean;
}

export interface ArchiveReplayOptions extends LogReplayRange {
  /** Readings to check the replay against, beside those in the log: later backups have some. */
  readonly readings?: readonly RevisionReading[];
}

export interface ArchiveReplayResult extends ArchiveDownloadResult {
  /** Absent if the log ends too early, because then another copy may be newer. */
  readonly recovered?: RecoveredSnapshot;
  /** The first difference from the cluster's revisions, at the end of a batch or of the replay. */
  readonly mismatch?: ReplayMismatch | undefined;
  /** Whether old revisions were dropped from the snapshot. */
  readonly wasPruned?: boolean;
}

/**
 * Makes one snapshot from a backup and the log after it, as from a surviving member's data: etcd
 * applies the log in a sandbox and never becomes leader, so leases, users, compactions and
 * revisions are right.
 *
 * @returns no file if the log ends before `upTo`
 */
export async function recoverFromArchive(
  bucket: Bucket,
  backup: BackupCandidate,
  upTo: LogPosition,
  { folder, etcdFolder, log, progress, checkRoom, prunes, erasesFreePages }: ReplayWorkDir,
  part: ArchiveReplayOptions = {},
): Promise<ArchiveReplayResult> {
  await checkRoom?.(backup, sumArchivedLogBytes(backup.rank, backup.journal ?? [], part.upTo));
  const dataDirectory = join(folder, "assembled");
  await rm(dataDirectory, { recursive: true, force: true });
  try {
    const start = backup.rank.index;
    const last = part.upTo ?? upTo.index;
    const apply: ApplyLogFunction = async (data, index, isLight) => {
      await applyCopiedWal({ dataDirectory: data, folder, etcdFolder, index, isLight });
      const ofAll = last >= index ? ` of ${last - start}` : "";
      progress?.(`${Number(index) - start}${ofAll} entries of the log are replayed`);
    };
    let pruned: PruneState = { bytes: 0, wasPruned: false };
    const readings = [...(part.readings ?? [])];
    const onReading = (reading: RevisionReading): void => {
      readings.push(reading);
      part.onReading?.(reading);
    };
    let mismatch: ReplayMismatch | undefined;
    const checkRevision = (index: number, revision = 1n): void => {
      mismatch ??= findReplayMismatch(readings, { index, revision: Number(revision) });
    };
    const afterPortion = async (database: string, index = Infinity): Promise<void> => {
      if (index < Infinity) checkRevision(index, (await readDatabase(database)).revision);
      await part.afterPortion?.(database, index);
      if (prunes === true) pruned = await pruneDatabase(database, pruned, index === Infinity);
    };
    const assembled = await buildDataDirFromArchive(
      bucket,
      backup,
      { dataDirectory, etcdFolder, apply },
      { ...part, afterPortion, onReading },
    );
    for (const problem of assembled.problems) log(problem);
    const base = backup.birth === undefined ? backup.key : "the source of this generation";
    log(`${verboseLinePrefix}${base}, and the log after it up to entry ${assembled.end.index}`);
    const isShort = part.acceptsShortLog !== true && assembled.end.index < (part.upTo ?? 0);
    if (isShort || compareLogPositions(assembled.end, upTo) < 0) return assembled;
    const workFolder = join(folder, "survivor");
    const recovered = await snapshotSurvivorData({
      dataDirectory,
      workFolder,
      etcdFolder,
      log,
      isCopy: true,
      erasesFreePages,
      afterReplay: afterPortion,
    });
    checkRevision(Number(recovered.index), recovered.revision);
    if (mismatch !== undefined) log(describeReplayMismatch(mismatch));
    return { ...assembled, recovered, mismatch, wasPruned: pruned.wasPruned };
  } finally {
    await rm(dataDirectory, { recursive: true, force: true });
  }
}
