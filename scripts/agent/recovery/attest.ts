/** Writes this member's attestation in a roll call. */

import { readdir } from "node:fs/promises";
import { join } from "node:path";

import { putAttestation } from "../adapters/aws/reportStore.ts";
import { readLastApplied } from "../adapters/datadir/database.ts";
import { readWalOrEmpty, type WalFacts } from "../adapters/datadir/wal/log.ts";
import { withFailpoints } from "../adapters/os/failpoint.ts";
import { readFileIfExists } from "../adapters/os/files.ts";
import { withLock } from "../adapters/os/lock.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { stopEtcd } from "../adapters/os/systemd.ts";
import { findWalDamage } from "../adapters/volume/corruption.ts";
import { isVolumeMounted } from "../adapters/volume/device.ts";
import {
  listSetAsideFolders,
  classifyVolumeContent,
  readVolumeMarker,
} from "../adapters/volume/filesystem.ts";
import { findLastEntryId, explainWalBehindDatabase } from "../cluster/logPosition.ts";
import type { RollCallAttestation, AttestedCopy } from "../cluster/memberReports.ts";
import type { ClusterRecord } from "../cluster/record.ts";
import type { VolumeContents, VolumeMarker } from "../cluster/volumeMarker.ts";
import type { ActionContext } from "./context.ts";
import { buildAttestationMetadata } from "./raisedLog.ts";
import { findUnreadableSource } from "./rollCall.ts";

/** How long to wait for this machine's running upload. After that, the next round tries again. */
const uploadLockWaitSeconds = 5;

/** An attestation lists at most this many set-aside folders, the newest ones. */
const maxSetAsideFolders = 64;

/**
 * Attests in a roll call what this member holds, read from its files while etcd is stopped and no
 * upload is running: the member must never offer data that it did not attest.
 */
export async function publishAttestation(
  context: ActionContext,
  record: ClusterRecord,
): Promise<void> {
  await stopEtcd();
  await withLock(
    async () => {
      const attestation = await buildAttestation(context, record);
      const metadata = buildAttestationMetadata(context.desired.config);
      await withFailpoints("attest:put", () =>
        putAttestation(context.machine.bucket, attestation, metadata),
      );
    },
    uploadLockWaitSeconds,
    paths.uploadLock,
  );
}

async function buildAttestation(
  context: ActionContext,
  record: ClusterRecord,
): Promise<RollCallAttestation> {
  const { member, instanceId, volumeId } = context.facts.self;
  const { clusterUid, epoch } = record;
  // Checked again, because etcd may have written its first log since the facts were gathered.
  const mounted = await isVolumeMounted(volumeId);
  const disk: VolumeContents = mounted
    ? await classifyVolumeContent()
    : { kind: "blank", formatted: false, setAside: [] };
  if (disk.kind !== "data" && disk.kind !== "blank") {
    throw new Error(`cannot attest the volume: it is ${disk.kind}`);
  }
  if (disk.kind !== context.facts.disk.kind) {
    // The `held` file was written for the earlier state. Without that file, attested data could
    // start again while the bucket is unreachable.
    throw new Error(`the volume is ${disk.kind} now, but was ${context.facts.disk.kind}`);
  }
  return {
    schema: 1,
    clusterUid,
    member,
    epoch,
    instanceId,
    volumeId,
    ...findUnreadableSource(context, record),
    ...(disk.kind === "data" ? { data: await describeOwnData(context, disk) } : {}),
    setAside: mounted
      ? [
          ...(await describeSetAsideFolders(member, clusterUid)),
          ...(await describeDatabaseWithoutWal(disk)),
        ].slice(-maxSetAsideFolders)
      : [],
  };
}

/**
 * A read error is thrown and retried: attesting an unreadable file as missing would lose its data.
 */
async function describeOwnData(
  { processState }: ActionContext,
  { marker, damage }: Extract<VolumeContents, { kind: "data" }>,
): Promise<AttestedCopy> {
  const log = (await processState.wal.facts()) ?? (await readWalOrEmpty(paths.data));
  const found = damage ?? (await findWalDamage({ facts: () => Promise.resolve(log) }));
  return describeDataDirectory(marker, paths.data, found, log);
}

/**
 * A database whose WAL is gone. etcd never starts on it, so the volume counts as blank, but the
 * next generation may still be restored from it.
 */
async function describeDatabaseWithoutWal(disk: VolumeContents): Promise<AttestedCopy[]> {
  return disk.kind === "blank" &&
    disk.marker !== undefined &&
    (await readLastApplied(paths.data)) !== undefined
    ? [await describeDataDirectory(disk.marker, paths.data, undefined)]
    : [];
}

async function describeSetAsideFolders(
  member: string,
  clusterUid: string,
): Promise<AttestedCopy[]> {
  const folders = listSetAsideFolders(await readdir(paths.mount)).slice(-maxSetAsideFolders);
  const holdings: AttestedCopy[] = [];
  for (const { folder } of folders) {
    const place = join(paths.mount, folder);
    try {
      const marker = await readVolumeMarker(place);
      if (marker === undefined) {
        throw new Error("it has no marker");
      }
      if (marker.member !== member || marker.clusterUid !== clusterUid) {
        throw new Error(`it belongs to ${marker.member} of cluster ${marker.clusterUid}`);
      }
      const damage = (await readFileIfExists(join(place, "etcd-cluster.damage")))?.trim();
      const holding = await describeDataDirectory(marker, place, damage);
      holdings.push({ ...holding, setAside: folder });
    } catch (error) {
      logLine(`${folder} is not attested: ${describeError(error)}`);
    }
  }
  return holdings;
}

/**
 * A database that is ahead of its WAL counts too: the entries that it has applied were committed,
 * and may exist nowhere else.
 */
async function describeDataDirectory(
  { generation }: VolumeMarker,
  folder: string,
  recordedDamage: string | undefined,
  read?: WalFacts,
): Promise<AttestedCopy> {
  const log = read ?? (await readWalOrEmpty(folder));
  const applied = await readLastApplied(folder);
  const { term, index } = findLastEntryId(log, applied);
  const { commit, memberId, votersAtCommit, votersAtLast, removed } = log;
  const damage = (recordedDamage ?? log.damage ?? explainWalBehindDatabase(log, applied))?.slice(
    0,
    500,
  );
  return {
    generation,
    term: toSafeNumber(term),
    index: toSafeNumber(index),
    commit: toSafeNumber(commit),
    votersAtCommit: [...votersAtCommit],
    votersAtLast: [...votersAtLast],
    ...(memberId === undefined ? {} : { id: memberId }),
    ...(removed ? { removed } : {}),
    ...(damage === undefined ? {} : { damage }),
  };
}

function toSafeNumber(value: bigint): number {
  if (value > BigInt(Number.MAX_SAFE_INTEGER)) {
    throw new Error(`${value} is too large for a term or an index`);
  }
  return Number(value);
}
