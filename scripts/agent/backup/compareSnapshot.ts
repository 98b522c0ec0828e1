/** Compares a snapshot with the other members' keys, before it is stored as a backup. */

import { rm } from "node:fs/promises";
import { dirname, join } from "node:path";

import { scaleTimeoutSeconds } from "../../../components/contract/limits/dataTimeout.ts";
import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { NonRetryableError } from "../../../components/contract/util/retry.ts";
import { raiseLossNotice } from "../adapters/aws/lossNoticeStore.ts";
import type { ObjectStore } from "../adapters/aws/objectStore.ts";
import type { EtcdEndpoint } from "../adapters/etcd/client.ts";
import {
  inspectRestoredData,
  RestoredEtcdStartError,
  type RestoredKeysReader,
} from "../adapters/etcd/restoredEtcd.ts";
import { getQuotaBytes } from "../adapters/machine/etcdEnvironment.ts";
import { recordEvent } from "../adapters/machine/eventSpool.ts";
import { readMachineMemoryMiB } from "../adapters/machine/memory.ts";
import { readFileSize } from "../adapters/os/files.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { isDamageMessage } from "../adapters/volume/corruption.ts";
import { assertFreeSpace } from "../adapters/volume/scratch.ts";
import type { BackupInfo } from "../cluster/backupKey.ts";
import type { KeyCountAndHash } from "../cluster/memberList.ts";
import { requestKeyComparison } from "../consistency/comparisonRequests.ts";
import type { CollectedVotes } from "../consistency/liveHash.ts";
import { checkDrillMemory } from "../decisions/backup/drill.ts";
import { findUnanimousHash, judgeSnapshot } from "../decisions/backup/snapshotVotes.ts";
import { describeVanishedKeys } from "../decisions/recovery/lossNotices.ts";
import { restoreForDrill } from "./drill.ts";

/** A snapshot that is about to become a backup, and the member that took it. */
export interface TakenSnapshot {
  readonly bucket: ObjectStore;
  readonly etcd: EtcdEndpoint;
  readonly config: MemberConfig;
  readonly backup: BackupInfo;
  readonly file: string;
}

/**
 * Returns the hash to record with the backup. Throws if the snapshot must not be stored, but not if
 * the comparison cannot run: the other members' hash is then left for a drill to compare with.
 */
export async function compareSnapshotWithMembers(
  snapshot: TakenSnapshot,
  { voters, votes }: CollectedVotes,
): Promise<KeyCountAndHash | undefined> {
  const { etcd, backup } = snapshot;
  // No member can give a hash at such a revision.
  if (backup.revision > (await etcd.linearizableRead())) {
    return refuseSnapshot(
      etcd,
      `the snapshot has revision ${backup.revision}, which the cluster has not reached`,
    );
  }
  const others = votes.filter(({ name }) => name !== backup.member);
  if (others.length === 0) return votes[0]?.keys;
  let restored: KeyCountAndHash[];
  try {
    const compactions = others.map(({ keys }) => Number(keys.compactRevision));
    restored = await hashSnapshotKeys(snapshot, compactions);
  } catch (error) {
    if (error instanceof RestoredEtcdStartError && isDamageMessage(error.message)) {
      return refuseSnapshot(etcd, `the snapshot is damaged: ${error.message}`);
    }
    logNotCompared(describeError(error));
    return findUnanimousHash(others);
  }
  const { dissenters, isRefused, confirmed, vanishedBy } = judgeSnapshot(voters, restored, others);
  if (vanishedBy !== undefined) await reportVanishedKeys(snapshot, vanishedBy);
  if (dissenters.length === 0) {
    if (confirmed === undefined) logNotCompared("their hashes are from another compaction");
    return confirmed;
  }
  const difference = `the keys of ${backup.member} differ from those of ${dissenters.join(" and ")} at revision ${backup.revision}`;
  if (isRefused) return refuseSnapshot(etcd, difference);
  logLine(`${difference}; a majority has the backup's, and the members now compare their keys`);
  await requestKeyComparison(etcd);
  return confirmed;
}

async function reportVanishedKeys(
  { bucket, backup: { member, rank, takenAt } }: TakenSnapshot,
  compactRevision: number,
): Promise<void> {
  const notice = describeVanishedKeys(compactRevision, false);
  // A notice that is newer than this backup would make the next one due at once.
  const id = { member, at: takenAt, generation: rank.generation, hasVanishedKeys: true };
  if (await raiseLossNotice(bucket, id, notice)) {
    recordEvent("alarm", `${notice.what}. Missing: ${notice.missing}`);
  }
}

function logNotCompared(reason: string): void {
  logLine(`the backup is not compared with the other members: ${reason}`);
}

/** Has the members find out which of them is wrong, and throws. */
export async function refuseSnapshot(etcd: EtcdEndpoint, reason: string): Promise<never> {
  const next = (await requestKeyComparison(etcd))
    ? ". The members now compare their keys; an outvoted one rejoins, and the leader then takes a backup. `etcd-cluster status` shows the progress"
    : ". `etcd-cluster verify` checks the members";
  throw new NonRetryableError(`no backup was stored, because ${reason}${next}`);
}

/** Has etcd itself hash a restored copy of the snapshot, after each of these compactions. */
async function hashSnapshotKeys(
  { etcd, config, backup, file }: TakenSnapshot,
  compactions: readonly number[],
): Promise<KeyCountAndHash[]> {
  const shortage = checkDrillMemory(
    (await etcd.status()).dbInUseBytes,
    readMachineMemoryMiB(config),
  );
  if (shortage !== undefined) throw new Error(shortage);
  const dbBytes = await readFileSize(file);
  await assertFreeSpace({ dbBytes, quotaBytes: getQuotaBytes(config), copies: 1 });
  const folder = dirname(file);
  const dataDirectory = join(folder, "data");
  // A copy that does not stay in the page cache would take hours, and the upload waits.
  const deadline = AbortSignal.timeout(1000 * scaleTimeoutSeconds(120, dbBytes, 1));
  const readHashes = async (readKeys: RestoredKeysReader): Promise<KeyCountAndHash[]> => {
    const hashes: KeyCountAndHash[] = [];
    for (const compaction of compactions.toSorted((a, b) => a - b)) {
      hashes.push(await readKeys(backup.revision, compaction));
    }
    return hashes;
  };
  try {
    await restoreForDrill(backup, file, dataDirectory, deadline);
    const folders = { folder, dataDirectory, etcdFolder: paths.etcdFolder };
    return await inspectRestoredData(folders, readHashes, deadline);
  } finally {
    // Free the page cache before the upload.
    await rm(dataDirectory, { recursive: true, force: true });
  }
}
