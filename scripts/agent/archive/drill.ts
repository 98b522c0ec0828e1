/**
 * The second half of a restore drill: the log after the backup, restored as if all volumes were
 * lost.
 */

import { rm } from "node:fs/promises";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";

import { scaleTimeoutSeconds } from "../../../components/contract/limits/dataTimeout.ts";
import { describeReplayMismatch } from "../../../components/contract/api/replayMismatch.ts";
import { withRetries } from "../../../components/contract/util/retry.ts";
import { hashKeys } from "../adapters/datadir/keyHashes.ts";
import { inspectRestoredData, type RestoredKeysReader } from "../adapters/etcd/restoredEtcd.ts";
import { getQuotaBytes } from "../adapters/machine/etcdEnvironment.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { assertFreeSpace, withWorkFolder } from "../adapters/volume/scratch.ts";
import {
  proveOwnBackup,
  runBackupDrill,
  queryLiveKeyHash,
  restoreForDrill,
  type RestoreDrillContext,
} from "../backup/drill.ts";
import type { RecoveredSnapshot } from "../backup/snapshotFromWal.ts";
import { listBackups } from "../backup/store.ts";
import { listArchiveAfter, readReportedLeaders } from "./list.ts";
import { parseBackupKey, type BackupInfo } from "../cluster/backupKey.ts";
import { findGaplessLog, selectLeaderUploads } from "../cluster/logArchive.ts";
import type { KeyCountAndHash } from "../cluster/memberList.ts";
import type { RevisionRangeHash } from "../cluster/memberReports.ts";
import { requestKeyComparison } from "../consistency/comparisonRequests.ts";
import { ensureHashableRevision } from "../consistency/liveHash.ts";
import {
  compareRestoredKeys,
  hasDrillPassed,
  mergeLogDrillResult,
  type DrillResult,
  type LogDrillResult,
} from "../decisions/backup/drill.ts";
import {
  recoverFromArchive,
  type ArchiveReplayOptions,
  type ArchiveReplayResult,
} from "./replay.ts";

/** Half the batch size of a real recovery, because the live etcd needs memory too. */
const drillReplayBatchBytes = 64 * 2 ** 20;

/** Base of each replay's time limit: routine defragmentation waits for the drill. */
const logDrillTimeoutSeconds = 900;

/** How long a drill waits for an entry to reach the bucket, in addition to `journalSeconds`. */
const uploadWaitSeconds = 3;

/**
 * Drills the newest backup and, if it passes, the archived log after it. A busy bucket, a full disk
 * or a killed etcd says nothing about the log, and leaves the backup proven.
 *
 * @param keep saves the result so far: this process is the first to be killed if memory runs out,
 * and must not start over every minute
 */
export async function drillBackupAndLog(
  drill: RestoreDrillContext,
  roster: readonly string[],
  keep: (result: DrillResult) => Promise<void>,
): Promise<DrillResult> {
  const { config, generation, last } = drill;
  let result = await runBackupDrill(drill);
  const backup = hasDrillPassed(result) ? parseBackupKey(result.newest) : undefined;
  if (backup?.rank.generation !== generation) return result;
  if (config.backup.journalSeconds !== undefined) {
    await keep(
      mergeLogDrillResult(result, { kind: "untried", reason: "the drill has not ended" }, last),
    );
    const log = await withWorkFolder("drill", (folder) =>
      drillArchivedLog(drill, backup, roster, folder),
    ).catch((error: unknown): LogDrillResult => ({
      kind: "untried",
      reason: describeError(error).slice(0, 1000),
    }));
    result = mergeLogDrillResult(result, log, last);
  }
  await keep(result);
  return proveOwnBackup(drill, result).catch((error: unknown) => {
    logLine(`cannot restore a backup of this member: ${describeError(error)}`);
    return result;
  });
}

const failLogDrill = (reason: string): LogDrillResult => ({
  kind: "bad",
  reason: reason.slice(0, 1000),
});

/** Replays the archived log onto the backup; undefined if there is no log after the backup. */
async function drillArchivedLog(
  drill: RestoreDrillContext,
  backup: BackupInfo,
  roster: readonly string[],
  folder: string,
): Promise<LogDrillResult | undefined> {
  const { machine, config, etcd, generation } = drill;
  const { bucket } = machine;
  const list = async () => {
    const objects = await listArchiveAfter(bucket, backup.rank);
    const leaders = await readReportedLeaders(bucket, generation, roster);
    const written = selectLeaderUploads(objects, leaders);
    return { ...findGaplessLog(backup.rank, written), journal: written, leaders };
  };
  const first = await list();
  // List again on a gap: a leader change between two members' listings looks like one.
  const listed = first.gap === undefined ? first : await list();
  const { end, gap, leaders } = listed;
  if (gap !== undefined) {
    const [newest] = await listBackups(bucket, generation);
    if (newest?.rank.generation === generation && newest.rank.index >= gap.last) {
      return { kind: "untried", reason: "the upload has gone on from a newer backup" };
    }
    return failLogDrill(`entries ${gap.first} to ${gap.last} are missing before ${gap.before}`);
  }
  if (end.index === backup.rank.index) return undefined;
  // Reserve space for the live database's size too, as it may have grown since the backup.
  const dbBytes = Math.max(
    (await bucket.head(backup.key)).bytes,
    (await etcd.status()).dbSizeBytes,
  );
  await assertFreeSpace({ dbBytes, quotaBytes: getQuotaBytes(config), copies: 3 });
  let live = await hashBeforeReplay(drill, end.index);
  let { journal } = listed;
  if (live !== undefined && live.index > end.index) {
    const { index } = live;
    const waitSeconds = uploadWaitSeconds + (config.backup.journalSeconds ?? 0);
    const later = await withRetries(
      { timeoutSeconds: waitSeconds, pauseMs: 1000, isPending: (log) => log.end.index < index },
      list,
    );
    if (later.end.index < index) live = undefined;
    else journal = later.journal;
  }
  const replay: LogReplay = (prunes) => {
    const workDir = { folder, etcdFolder: paths.etcdFolder, log: logLine, prunes };
    return recoverFromArchive(bucket, { ...backup, journal }, end, workDir, {
      upTo: live?.index ?? end.index,
      ...limitDrillReplay(dbBytes),
    });
  };
  const result = await restoreAndCompare(drill, replay, folder, live);
  // The replay proves only a backup by this member or the leader: a compromised follower could
  // forge values that the log later overwrites.
  const isTrusted = [machine.member, leaders.get(backup.rank.term)].includes(backup.member);
  return result.kind === "restored"
    ? { ...result, provesBackup: result.isCompared && isTrusted }
    : result;
}

/** The limits of memory and time for a replay that begins now, beside the live etcd. */
export function limitDrillReplay(dbBytes: number): ArchiveReplayOptions {
  const timeoutSeconds = scaleTimeoutSeconds(logDrillTimeoutSeconds, dbBytes, 6);
  const deadline = performance.now() + timeoutSeconds * 1000;
  return {
    portionBytes: drillReplayBatchBytes,
    each: (entry) => {
      if (performance.now() > deadline)
        throw new Error(`it takes more than ${Math.floor(timeoutSeconds / 60)} minutes to apply`);
      return entry;
    },
  };
}

/** The live keys at a revision, and an entry by which the log has reached that revision. */
interface LiveKeys {
  readonly index: number;
  readonly revision: number;
  readonly keys: KeyCountAndHash;
}

/**
 * Hashes the live keys now, because a client may compact their revision during the replay.
 * Undefined if that fails, or if the archive claims to be ahead of the cluster.
 */
async function hashBeforeReplay(
  { etcd, config }: RestoreDrillContext,
  archivedIndex: number,
): Promise<LiveKeys | undefined> {
  await ensureHashableRevision(etcd);
  const revision = Number(await etcd.linearizableRead());
  const index = Number((await etcd.status()).raftIndex);
  if (index < archivedIndex) return undefined;
  const keys = await queryLiveKeyHash(etcd, config, { key: "the log", revision });
  return keys && { index, revision, keys };
}

/** Replays the drill's log into a snapshot, with or without dropping old revisions. */
type LogReplay = (prunes: boolean) => Promise<ArchiveReplayResult>;

/**
 * Restores the log as a real restore does, and compares the result with the live cluster. etcd's
 * hash covers old revisions too. So if the restore has dropped those, a second replay keeps them:
 * that one is compared with the live cluster, and its keys with those of the first.
 *
 * @param early without it, the live keys are hashed after the replay, unless they are compacted
 */
async function restoreAndCompare(
  { etcd, config }: RestoreDrillContext,
  replay: LogReplay,
  folder: string,
  early: LiveKeys | undefined,
): Promise<LogDrillResult> {
  const { problems, recovered, mismatch, wasPruned } = await replay(true);
  if (problems.length > 0 || recovered === undefined) return failLogDrill(problems.join("; "));
  if (mismatch !== undefined) return failLogDrill(describeReplayMismatch(mismatch));
  const revision = Number(recovered.revision);
  const now = await etcd.linearizableRead();
  if (now < revision)
    return failLogDrill(`it leads to revision ${revision}, but the cluster is only at ${now}`);
  const live = early ?? {
    revision,
    keys: await queryLiveKeyHash(etcd, config, { key: "the log", revision }),
  };
  if (revision < live.revision)
    return failLogDrill(
      `it leads to revision ${revision}, but the cluster was at ${live.revision}`,
    );
  const readLikeLive = (readKeys: RestoredKeysReader): Promise<KeyCountAndHash> =>
    readKeys(live.revision, Number(live.keys?.compactRevision ?? 0));
  let restored: KeyCountAndHash | undefined;
  if (wasPruned === true) {
    const pruned = await hashCurrentKeys(recovered);
    const { keys } = await startEtcdOnSnapshot(recovered, folder, (readKeys) => readKeys(revision));
    const whole = await replay(false);
    if (whole.recovered === undefined) return failLogDrill(whole.problems.join("; "));
    const expected = await hashCurrentKeys(whole.recovered);
    const found = await startEtcdOnSnapshot(whole.recovered, folder, async (readKeys) => ({
      atEnd: await readKeys(revision),
      likeLive: await readLikeLive(readKeys),
    }));
    if (!isDeepStrictEqual([pruned, keys], [expected, found.atEnd.keys])) {
      return failLogDrill(`dropping old revisions changes its keys at revision ${revision}`);
    }
    restored = found.likeLive;
  }
  restored ??= await startEtcdOnSnapshot(recovered, folder, readLikeLive);
  const { against, problem } = compareRestoredKeys(restored, [["live", live.keys]]);
  if (problem === undefined) return { kind: "restored", revision, isCompared: against === "live" };
  await requestKeyComparison(etcd);
  return failLogDrill(`${problem} at revision ${live.revision}`);
}

/** Hashes each key's value, revisions, version and lease, without the keys' history. */
async function hashCurrentKeys({
  file,
  revision,
}: RecoveredSnapshot): Promise<RevisionRangeHash[]> {
  return hashKeys(file, [{ compacted: Number(revision), revision: Number(revision) }]);
}

/** Asks an etcd that is restored from a snapshot for its keys. Removes the snapshot. */
async function startEtcdOnSnapshot<T>(
  { file, ...snapshot }: RecoveredSnapshot,
  folder: string,
  use: (readKeys: RestoredKeysReader) => Promise<T>,
): Promise<T> {
  const revision = Number(snapshot.revision);
  const dataDirectory = join(folder, "data");
  await restoreForDrill({ key: "the log", revision }, file, dataDirectory);
  await rm(file);
  const folders = { folder, dataDirectory, etcdFolder: paths.etcdFolder };
  const answer = await inspectRestoredData(folders, use);
  await rm(dataDirectory, { recursive: true });
  return answer;
}
