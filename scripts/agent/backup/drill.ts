/** The restore drill: tests the newest backup by restoring it. */

import { rm } from "node:fs/promises";
import { join } from "node:path";

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { BadObjectError } from "../adapters/aws/objectStore.ts";
import { readDatabase } from "../adapters/datadir/database.ts";
import type { EtcdEndpoint } from "../adapters/etcd/client.ts";
import {
  inspectRestoredData,
  drillMemberName,
  RestoredEtcdStartError,
} from "../adapters/etcd/restoredEtcd.ts";
import { sandboxPeerUrl } from "../adapters/etcd/sandbox.ts";
import { restoreSnapshot } from "../adapters/etcd/snapshot.ts";
import type { Machine } from "../adapters/machine/desiredState.ts";
import { getQuotaBytes } from "../adapters/machine/etcdEnvironment.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { assertFreeSpace, withWorkFolder } from "../adapters/volume/scratch.ts";
import type { BackupInfo } from "../cluster/backupKey.ts";
import type { LogPosition } from "../cluster/logPosition.ts";
import type { KeyCountAndHash } from "../cluster/memberList.ts";
import {
  checkDrillMemory,
  compareRestoredHashes,
  type DrillResult,
} from "../decisions/backup/drill.ts";
import { listOwnBackupsToProve } from "../decisions/backup/proof.ts";
import {
  readBackupMetadata,
  fetchBackup,
  listBackups,
  findNewestRestorableBackup,
  getRecordedKeyHash,
  checkDownloadedFile,
  type CorruptBackup,
} from "./store.ts";
import { requestKeyComparison } from "../consistency/comparisonRequests.ts";
import { hashLiveKeys, isBackupOfMajority } from "../consistency/liveHash.ts";
import { readMachineMemoryMiB } from "../adapters/machine/memory.ts";

export interface RestoreDrillContext {
  readonly machine: Machine;
  readonly config: MemberConfig;
  /** The client of this member's live etcd. */
  readonly etcd: EtcdEndpoint;
  /**
   * Generation of the live cluster. Only a backup of that generation can be compared with the live
   * keys.
   */
  readonly generation: number;
  /** The result of the last restore drill on this machine. */
  readonly last: DrillResult | undefined;
  /** When a drill of this member last failed. */
  readonly failedAt: number | undefined;
  /** Records a mismatch at once, because the rest of the drill may fail or be killed. */
  readonly noteMismatch: () => Promise<void>;
  /** The position of the backup that an earlier drill has proven. */
  readonly provenRank: LogPosition | undefined;
}

/**
 * Restores the newest backup into a separate etcd beside the member, and compares the data. A bad
 * backup is reported, and the next older one is tried. Throws when the drill could not run (no
 * space, no bucket, a killed program), which says nothing about the backups.
 */
export async function runBackupDrill(drill: RestoreDrillContext): Promise<DrillResult> {
  const { machine, generation, last } = drill;
  const started = performance.now();
  const backups = await listBackups(machine.bucket, generation);
  const [newest] = backups;
  if (newest === undefined) {
    throw new Error("there is no backup to try");
  }
  const failures: unknown[] = [];
  const { found, corrupt } = await findNewestRestorableBackup(backups, async (backup) => {
    try {
      return await testRestoreBackup(drill, backup);
    } catch (error) {
      failures.push(error);
      throw error;
    }
  });
  if (found === undefined && failures.every((error) => error instanceof RestoredEtcdStartError)) {
    // If none of several backups starts, this machine is the more likely cause.
    throw new Error(`etcd did not start from any restored backup: ${corrupt[0]?.reason ?? ""}`);
  }
  for (const { key, reason } of corrupt) {
    logLine(`${key} is not a good backup: ${reason}`);
  }
  // The alarm is raised all the same, in case this member does not rejoin.
  const own = found?.result.isOutvoted === true ? [describeOutvotedData(machine.member)] : [];
  const at = Date.now();
  const provenAt = found === undefined ? last?.provenAt : at;
  return {
    at,
    seconds: Math.round((performance.now() - started) / 1000),
    generation,
    newest: newest.key,
    ...(found === undefined ? {} : { proven: found.backup.key, against: found.result.against }),
    ...(provenAt === undefined ? {} : { provenAt }),
    corrupt: [...own, ...corrupt]
      .slice(0, 8)
      .map(({ key, reason }) => ({ key, reason: reason.slice(0, 500) })),
  };
}

/**
 * Restores this member's newest backup that has a recorded hash, if the drill has proven no backup
 * so far. Without a log archive, that is a follower's only proof once the cluster has compacted.
 */
export async function proveOwnBackup(
  drill: RestoreDrillContext,
  result: DrillResult,
): Promise<DrillResult> {
  const {
    machine: { bucket, member },
    generation,
    failedAt,
    provenRank,
  } = drill;
  const backups = await listBackups(bucket, generation);
  for (const backup of listOwnBackupsToProve(result, { member, failedAt }, backups, provenRank)) {
    const { key } = backup;
    if (getRecordedKeyHash(await readBackupMetadata(bucket, key)) === undefined) continue;
    try {
      const { against, isOutvoted } = await testRestoreBackup(drill, backup);
      const corrupt = isOutvoted ? [describeOutvotedData(member)] : [];
      return { ...result, own: { proven: key, against }, corrupt };
    } catch (error) {
      if (!(error instanceof BadObjectError)) throw error;
      return { ...result, corrupt: [{ key, reason: describeError(error).slice(0, 500) }] };
    }
  }
  return result;
}

const describeOutvotedData = (member: string): CorruptBackup => ({
  key: `the data of ${member}`,
  reason: "a majority has the backup's keys, and this member has others",
});

async function testRestoreBackup(
  { machine, config, etcd, generation, noteMismatch }: RestoreDrillContext,
  backup: BackupInfo,
): Promise<{ against: "live" | "recorded" | "revision"; isOutvoted: boolean }> {
  const { bytes } = await machine.bucket.head(backup.key);
  const quotaBytes = getQuotaBytes(config);
  if (bytes > 2 * quotaBytes) {
    throw new BadObjectError(`${backup.key} is larger than the database can be`);
  }
  // A backup includes the free pages, which are only copied.
  const dataBytes = Math.min(bytes, (await etcd.status()).dbInUseBytes);
  const shortage = checkDrillMemory(dataBytes, readMachineMemoryMiB(config));
  if (shortage !== undefined) throw new Error(shortage);
  // Two copies: the downloaded backup, and the data directory restored from it.
  await assertFreeSpace({ dbBytes: bytes, quotaBytes, copies: 2 });
  return withWorkFolder("drill", async (folder) => {
    const file = join(folder, "backup.db");
    const dataDirectory = join(folder, "data");
    await fetchBackup(machine.bucket, backup, file, paths.etcdFolder);
    let live: KeyCountAndHash | undefined;
    return checkDownloadedFile(file, backup.sha256, async () => {
      await rm(dataDirectory, { recursive: true, force: true });
      await restoreForDrill(backup, file, dataDirectory);
      const folders = { folder, dataDirectory, etcdFolder: paths.etcdFolder };
      if (backup.rank.generation === generation) {
        // A compaction before the second attempt must not hide the first one's mismatch.
        live = (await queryLiveKeyHash(etcd, config, backup)) ?? live;
      }
      const recorded = getRecordedKeyHash(await readBackupMetadata(machine.bucket, backup.key));
      const compactions = [live, recorded].map((each) => Number(each?.compactRevision ?? 0));
      const hashes = await inspectRestoredData(folders, async (readKeys) => [
        await readKeys(backup.revision, Math.min(...compactions)),
        await readKeys(backup.revision, Math.max(...compactions)),
      ]);
      const { against, problem, restored } = compareRestoredHashes(hashes, [
        ["live", live],
        ["recorded", recorded],
      ]);
      if (problem === undefined) return { against, isOutvoted: false };
      await noteMismatch();
      await requestKeyComparison(etcd);
      if (against === "live" && restored && (await isBackupOfMajority(etcd, backup, restored))) {
        return { against, isOutvoted: true };
      }
      throw new BadObjectError(`${backup.key}: ${problem} (${against})`);
    });
  });
}

/** Makes the data directory of a drill's etcd from a snapshot, and checks its revision. */
export async function restoreForDrill(
  backup: Pick<BackupInfo, "key" | "revision">,
  file: string,
  dataDirectory: string,
  signal?: AbortSignal,
): Promise<void> {
  await restoreSnapshot({
    file,
    dataDirectory,
    etcdFolder: paths.etcdFolder,
    bump: 0,
    token: drillMemberName,
    member: drillMemberName,
    initialCluster: `${drillMemberName}=${sandboxPeerUrl}`,
    peerUrl: sandboxPeerUrl,
    signal,
  });
  const { revision = 1n } = await readDatabase(join(dataDirectory, "member", "snap", "db"));
  if (Number(revision) !== backup.revision) {
    throw new BadObjectError(
      `${backup.key} is at revision ${revision} when restored, not at ${backup.revision}`,
    );
  }
}

/**
 * The live cluster's keys at a revision; undefined when its history does not reach back that far.
 */
export async function queryLiveKeyHash(
  etcd: EtcdEndpoint,
  config: MemberConfig,
  { key, revision }: Pick<BackupInfo, "key" | "revision">,
): Promise<KeyCountAndHash | undefined> {
  const at = BigInt(revision);
  const now = await etcd.linearizableRead();
  if (now < at) {
    throw new BadObjectError(
      `${key} claims to be from this generation, which has only reached ${now}`,
    );
  }
  try {
    return await hashLiveKeys(etcd, config, at);
  } catch (error) {
    logLine(`not compared with the live cluster: ${describeError(error)}`);
    return undefined;
  }
}
