/** Takes a backup and uploads it. */

import { join } from "node:path";

import {
  maxQuotaBytes,
  scaleTimeoutSeconds,
} from "../../../components/contract/limits/dataTimeout.ts";
import { backupReasonPattern } from "../../../components/contract/api/agentApi.ts";
import { buildBackupKey } from "../../../components/contract/stored/backupKey.ts";
import { rewriteRecordForReplication } from "../adapters/aws/recordStore.ts";
import { MalformedDatabase } from "../adapters/datadir/bbolt.ts";
import { checkDatabase, readDatabase, type DatabaseFacts } from "../adapters/datadir/database.ts";
import { eraseFreePages, verifySnapshotHash } from "../adapters/datadir/snapshotFile.ts";
import { readAgentTls, withEtcdClient, type EtcdEndpoint } from "../adapters/etcd/client.ts";
import { readBackendQuota } from "../adapters/etcd/metrics.ts";
import {
  computeSnapshotTimeoutSeconds,
  DefragStartedError,
  runUnlessDefragmenting,
  saveDatedSnapshot,
} from "../adapters/etcd/snapshot.ts";
import { loadApprovedState, type Machine } from "../adapters/machine/desiredState.ts";
import { getQuotaBytes } from "../adapters/machine/etcdEnvironment.ts";
import { withFailpoints } from "../adapters/os/failpoint.ts";
import { withLock } from "../adapters/os/lock.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { withNamedLock } from "../adapters/os/namedLock.ts";
import { runAsFirstOomVictim } from "../adapters/os/oomScore.ts";
import { paths } from "../adapters/os/paths.ts";
import { readVolumeMarker } from "../adapters/volume/filesystem.ts";
import { assertFreeSpace, withWorkFolder } from "../adapters/volume/scratch.ts";
import { parseBackupKey, type BackupInfo } from "../cluster/backupKey.ts";
import type { KeyCountAndHash } from "../cluster/memberList.ts";
import type { VolumeMarker } from "../cluster/volumeMarker.ts";
import { collectSnapshotVotes, ensureHashableRevision } from "../consistency/liveHash.ts";
import { compareSnapshotWithMembers, refuseSnapshot } from "./compareSnapshot.ts";
import { buildAccessMetadata } from "./accessMetadata.ts";
import { shrinkSnapshot } from "./shrink.ts";
import { buildCopyMetadata } from "./store.ts";
import { NonRetryableError, withRetries } from "../../../components/contract/util/retry.ts";
import { noteUnprovenBackup } from "./unproven.ts";

/** How long to wait for another backup on this machine to finish. */
const backupLockWaitSeconds = scaleTimeoutSeconds(900, maxQuotaBytes, 6);

/** Fewer than a check from the disk needs, because the upload waits, and can go without it. */
const backupCheckPasses = 4;

/** Generous, because another agent may have this member hash its keys. */
const etcdCallTimeoutMs = 60_000;

/** A backup is in the bucket, but its check did not finish. No upgrade or resize may rely on it. */
export class UnprovenBackupError extends NonRetryableError {
  readonly backup: BackupInfo;

  constructor(backup: BackupInfo, reason: string) {
    super(
      `${backup.key} is uploaded, but unproven: ${reason}. If memory is short, set a larger instanceType`,
    );
    this.backup = backup;
  }
}

/**
 * Takes a backup of this machine's member, leader or not, and uploads it under a new name. It
 * contains every write acknowledged before the call. It is verified and compared with the other
 * members before the upload, and fetched back afterwards; throws when any of that fails. etcd is
 * never stopped, and a failure leaves either a complete backup or nothing in the bucket.
 */
export async function takeBackup(machine: Machine, reason: string): Promise<BackupInfo> {
  if (!backupReasonPattern.test(reason)) {
    throw new Error(`${reason} is not a reason for a backup`);
  }
  return withNamedLock(
    paths.backupLock,
    machine.member,
    backupLockWaitSeconds,
    // The backups of `pulumi up` run in no unit of ours that could set this.
    () => runAsFirstOomVictim(() => snapshotAndUpload(machine, reason)),
  );
}

async function snapshotAndUpload(machine: Machine, reason: string): Promise<BackupInfo> {
  const { config } = await loadApprovedState(machine);
  return withEtcdClient(config.address, etcdCallTimeoutMs, async (etcd) => {
    // After this linearizable read, the local database has every write acknowledged so far.
    const marker = await assertUploadAllowed(etcd);
    const status = await etcd.status();
    await assertFreeSpace({
      dbBytes: status.dbSizeBytes,
      quotaBytes: getQuotaBytes(config),
      copies: 1,
    });
    return withWorkFolder("backup", async (folder) => {
      const file = join(folder, "snapshot.db");
      const takenAt = await saveBackupSnapshot(etcd, config.address, file);
      const received = await verifySnapshotHash(file);
      const facts = await readDatabase(file);
      // The hashes come before the checks, which take minutes, to beat the next compactions.
      const votes = await collectSnapshotVotes(etcd, facts.revision ?? 1n).catch(
        (error: unknown) => {
          logLine(`cannot ask the members for their hashes: ${describeError(error)}`);
          return { voters: 0, votes: [] };
        },
      );
      await shrinkSnapshot(file, {
        inUseBytes: (await etcd.status()).dbInUseBytes,
        quotaBytes: getQuotaBytes(config),
        etcdFolder: paths.etcdFolder,
        checkPasses: backupCheckPasses,
      });
      const sha256 = await eraseFreePages(file).catch((error: unknown) => {
        // The check of the pages judges such a file.
        if (error instanceof MalformedDatabase) return received;
        throw error;
      });
      const backup = describeSnapshotAsBackup(machine.member, marker, facts, sha256, takenAt);
      const doubt = await checkSnapshotPages(etcd, file);
      const snapshot = { bucket: machine.bucket, etcd, config, backup, file };
      const keys = await compareSnapshotWithMembers(snapshot, votes);
      const metadata = {
        reason,
        "etcd-version": status.version,
        "cluster-uid": marker.clusterUid,
        ...buildCopyMetadata(config),
        ...buildKeyHashMetadata(keys),
        ...(await buildAccessMetadata(file)),
      };
      const unproven = doubt === undefined ? undefined : new UnprovenBackupError(backup, doubt);
      if (unproven) await noteUnprovenBackup({ key: backup.key, reason: unproven.message });
      await uploadAndVerifyBackup(machine, etcd, marker, backup, file, metadata);
      await rewriteRecordForReplication(machine.bucket).catch((error: unknown) => {
        logLine(`the cluster record was not written again: ${describeError(error)}`);
      });
      if (unproven) throw unproven;
      return backup;
    });
  });
}

/**
 * Returns the time of the snapshot's content. Gives way to a defragmentation, which would wait for
 * the snapshot and so prolong NOSPACE.
 */
async function saveBackupSnapshot(
  etcd: EtcdEndpoint,
  address: string,
  file: string,
): Promise<number> {
  const save = async (): Promise<number> => {
    await ensureHashableRevision(etcd);
    return withFailpoints("backup:snapshot", () =>
      runUnlessDefragmenting((signal) => saveDatedSnapshot(address, file, signal)),
    );
  };
  try {
    return await save();
  } catch (error) {
    if (!(error instanceof DefragStartedError)) throw error;
    logLine("a defragmentation has interrupted the snapshot; taking it again");
    await waitForDefragmentation(address);
    return save();
  }
}

/** Polls the metrics, because a large defragmentation outlasts the timeout of a call to etcd. */
async function waitForDefragmentation(address: string): Promise<void> {
  const tls = await readAgentTls();
  const timeoutSeconds = await computeSnapshotTimeoutSeconds();
  await withRetries({ timeoutSeconds, isPending: (quota) => quota === "defragmenting" }, () =>
    readBackendQuota(address, tls),
  );
}

/** Throws for damage. Returns why the check could not finish, if it could not. */
async function checkSnapshotPages(etcd: EtcdEndpoint, file: string): Promise<string | undefined> {
  let damage: string | undefined;
  try {
    damage = await checkDatabase(file, paths.etcdFolder, backupCheckPasses);
  } catch (error) {
    return describeError(error).slice(0, 1000);
  }
  return damage === undefined
    ? undefined
    : refuseSnapshot(etcd, `the snapshot is damaged: ${damage}`);
}

/**
 * Returns the volume's marker if this member may upload its data now. A linearizable read must
 * succeed, because no generation ends while it has a quorum. The cluster record is not consulted,
 * because any member can overwrite it.
 */
export async function assertUploadAllowed(
  etcd: Pick<EtcdEndpoint, "linearizableRead">,
  expected?: VolumeMarker,
): Promise<VolumeMarker> {
  await etcd.linearizableRead();
  const marker = await readVolumeMarker();
  if (marker === undefined) {
    throw new Error("there is no data on this machine");
  }
  if (expected !== undefined && expected.generation !== marker.generation) {
    throw new Error("the data was replaced while the backup was taken");
  }
  return marker;
}

/** Describes a snapshot as a backup that a member takes now. */
export function describeSnapshotAsBackup(
  member: string,
  { generation }: Pick<VolumeMarker, "generation">,
  { term, consistentIndex, revision = 1n }: DatabaseFacts,
  sha256: string,
  takenAt = Date.now(),
): BackupInfo {
  const backup = {
    member,
    rank: { generation, term: Number(term), index: Number(consistentIndex) },
    revision: Number(revision),
    takenAt,
    sha256,
  };
  const parsed = parseBackupKey(buildBackupKey(backup));
  if (parsed === undefined) {
    throw new Error("cannot build a valid backup key for this snapshot");
  }
  return parsed;
}

/** The live keys' hash at the backup's revision, for later restore drills to compare with. */
function buildKeyHashMetadata(live: KeyCountAndHash | undefined): Record<string, string> {
  if (live === undefined) {
    logLine("no hash is recorded with the backup");
    return {};
  }
  return { keys: String(live.keys), hash: live.hash, "compact-revision": live.compactRevision };
}

/**
 * Holds the upload lock, which blocks attestations on this machine: a member must never offer data
 * that it did not attest.
 */
async function uploadAndVerifyBackup(
  machine: Machine,
  etcd: EtcdEndpoint,
  marker: VolumeMarker,
  { key, sha256 }: BackupInfo,
  file: string,
  metadata: Record<string, string>,
): Promise<void> {
  await withLock(
    async () => {
      await assertUploadAllowed(etcd, marker);
      // If the object exists, an earlier attempt succeeded. Its key contains the hash, and the
      // bytes are compared after the upload.
      await withFailpoints("backup:put", () =>
        machine.bucket.upload(key, file, { sha256, metadata }),
      );
    },
    backupLockWaitSeconds,
    paths.uploadLock,
    // A shared lock, because the log archive is uploaded at the same time.
    "shared",
  );
  const stored = await withFailpoints("backup:compare", () => machine.bucket.hashOf(key));
  if (stored !== sha256) {
    throw new Error(`the bucket has different data under ${key}: ${stored}`);
  }
}
