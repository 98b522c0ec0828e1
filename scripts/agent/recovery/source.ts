/** Makes a generation's source snapshot: uploads it, reads it back and test-restores it. */

import { createHmac, randomBytes } from "node:crypto";
import { rm } from "node:fs/promises";
import { join } from "node:path";

import { describeReplayMismatch } from "../../../components/contract/api/replayMismatch.ts";
import { bucketKeys } from "../../../components/contract/names/storage.ts";
import type { Bucket } from "../adapters/aws/s3.ts";
import { retryWhileThrottled } from "../adapters/aws/throttling.ts";
import { readLastKeyRevision } from "../adapters/datadir/database.ts";
import { restoreSnapshot } from "../adapters/etcd/snapshot.ts";
import { withFailpoints } from "../adapters/os/failpoint.ts";
import { logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import {
  buildAccessMetadata,
  readAccessMetadata,
  type AccessMetadata,
} from "../backup/accessMetadata.ts";
import { readNearbyBackupReadings } from "../backup/readings.ts";
import { checkDownloadedFile, fetchBackup, fetchVerifiedSnapshot } from "../backup/store.ts";
import type { LogPosition } from "../cluster/logPosition.ts";
import { buildPeerUrl } from "../cluster/memberList.ts";
import {
  sourceHolderField,
  storedSourceSchema,
  type ClusterRecord,
  type StoredGenerationSource,
} from "../cluster/record.ts";
import type { NextGenerationSource } from "../cluster/recordChanges.ts";
import type { GenerationSource } from "../decisions/facts.ts";
import { maxPreparedSourceAgeMs } from "../decisions/backup/copyExpiry.ts";
import { computeRevisionBump, type RevisionEvidence } from "../decisions/recovery/revisionBump.ts";
import type { ActionContext } from "./context.ts";
import type { SnapshotFile } from "../archive/newestSnapshot.ts";
import { recoverFromArchive } from "../archive/replay.ts";
import { runRecoveryStep } from "../adapters/machine/recoveryStep.ts";
import {
  stageRestoredData,
  stageSource,
  type RestoreTarget,
} from "../adapters/volume/stagedSource.ts";

/**
 * A source snapshot that is in the bucket and passed a test restore, with its last key's revision.
 */
export type VerifiedSource = StoredGenerationSource & {
  readonly revision: number;
  /**
   * A revision that the generation has to begin above, because clients of another etcd may have
   * seen it.
   */
  readonly above?: number | undefined;
  /** Says how the source's revision differs from what the cluster had, if it is known to. */
  readonly replayMismatch?: string | undefined;
};

export interface SourceContext extends Pick<ActionContext, "machine"> {
  /** Says how this member will restore a source, if that is known already. */
  readonly planRestore?: (source: VerifiedSource) => RestoreTarget | undefined;
  /** Set if no operator is there to accept data that differs from what the cluster had. */
  readonly refusesMismatch?: boolean;
}

/** A replay has given other data than the cluster had. */
export class ReplayMismatchError extends Error {}

/**
 * Adds the revision bump to a verified source, as the cluster record stores it. A raised log begins
 * at the number of the first revision: the bump puts that above every known entry's index, and above
 * the number of entries that etcd can have written by now.
 */
export function addRevisionBump(
  { key, sha256, rank, revision, above = 0 }: VerifiedSource,
  record: ClusterRecord,
  evidence: RevisionEvidence & { readonly raisesLog: boolean },
  now = Date.now(),
): NextGenerationSource {
  const seen = Math.max(revision, above);
  const bump = seen - revision + computeRevisionBump(seen, record, evidence, now);
  return {
    key,
    sha256,
    rank,
    bump,
    ...(evidence.raisesLog ? { raisedIndex: revision + bump } : {}),
  };
}

/**
 * Makes a source snapshot from a copy in the bucket. Returns undefined if part of the log archive
 * is damaged, which this process remembers.
 */
export async function makeSourceFromBucket(
  context: SourceContext & Pick<ActionContext, "processState">,
  source: Extract<GenerationSource, { kind: "backup" | "named" }>,
  folder: string,
): Promise<VerifiedSource | undefined> {
  if (source.kind === "named") return copyEarlierSource(context, source, folder);
  return source.upTo === undefined && source.cut === undefined
    ? makeSourceFromBackup(context, source.backup, folder)
    : makeSourceFromArchive(context, source, folder);
}

async function makeSourceFromBackup(
  context: SourceContext,
  backup: Extract<GenerationSource, { kind: "backup" }>["backup"],
  folder: string,
): Promise<VerifiedSource> {
  const file = join(folder, "backup.db");
  await withFailpoints("propose:fetch", () =>
    runRecoveryStep("fetching and checking the backup", () =>
      fetchBackup(context.machine.bucket, backup, file, paths.etcdFolder),
    ),
  );
  const metadata = await readAccessMetadata(context.machine.bucket, backup.key);
  return uploadAndVerifySource(
    context,
    { file, sha256: backup.sha256, metadata },
    backup.rank,
    folder,
  );
}

/**
 * Restores from a backup and the log after it. Damaged objects are remembered, so that the next
 * round ranks the shorter log.
 */
async function makeSourceFromArchive(
  context: SourceContext & Pick<ActionContext, "processState">,
  { backup, upTo = backup.rank, cut }: Extract<GenerationSource, { kind: "backup" }>,
  folder: string,
): Promise<VerifiedSource | undefined> {
  const { bucket } = context.machine;
  const readings = await readNearbyBackupReadings(bucket, { ...upTo, index: (cut ?? upTo).index });
  const { end, unreadable, recovered, mismatch } = await withFailpoints("propose:recover", () =>
    runRecoveryStep("replaying the log archive", () =>
      recoverFromArchive(
        bucket,
        backup,
        upTo,
        { folder, etcdFolder: paths.etcdFolder, log: logLine, prunes: true, erasesFreePages: true },
        cut === undefined ? { readings } : { readings, upTo: cut.index },
      ),
    ),
  );
  for (const sha256 of unreadable) context.processState.unreadable.add(sha256);
  if (cut !== undefined && recovered !== undefined && Number(recovered.revision) !== cut.revision) {
    throw new Error(
      `the log up to entry ${cut.index} leads to revision ${recovered.revision}, not ${cut.revision}: nothing was restored`,
    );
  }
  if (recovered === undefined) return undefined;
  const metadata = await readAccessMetadata(bucket, backup.key);
  return uploadAndVerifySource(context, { ...recovered, mismatch, metadata }, end, folder);
}

interface SourceFile extends SnapshotFile {
  readonly metadata?: AccessMetadata;
  /** Set for this member's own data, whose values it checks once the next generation serves. */
  readonly isOwnData?: boolean;
}

/**
 * Uploads a snapshot whose pages were checked, and reads it back. Beside that it test-restores the
 * file: with the same hash, that proves the bucket's copy too.
 */
export async function uploadAndVerifySource(
  context: SourceContext,
  { file, sha256, mismatch, metadata, isOwnData }: SourceFile,
  rank: LogPosition,
  folder: string,
): Promise<VerifiedSource> {
  if (mismatch !== undefined && context.refusesMismatch === true) {
    throw new ReplayMismatchError(describeReplayMismatch(mismatch));
  }
  const revision = Number(await readLastKeyRevision(file));
  // The restore does not depend on the key, which the upload has yet to choose.
  const target = context.planRestore?.({ key: "", sha256, rank, revision });
  const restored = join(folder, "tried");
  const tried = checkDownloadedFile(file, sha256, () =>
    testRestoreSnapshot(file, restored, target),
  );
  const ended = Promise.allSettled([tried]);
  let key: string;
  try {
    key = await uploadSource(context, file, sha256, {
      ...(metadata ?? (await buildAccessMetadata(file))),
      ...(isOwnData === true && { [sourceHolderField]: context.machine.member }),
    });
  } finally {
    // Wait after a failed upload too, because the caller then removes the folder.
    await runRecoveryStep("finishing the test restore", () => ended);
  }
  await tried;
  const source = { key, sha256, rank, revision };
  await stageSource(file);
  if (target !== undefined) await stageRestoredData(restored, sha256, target);
  return mismatch ? { ...source, replayMismatch: describeReplayMismatch(mismatch) } : source;
}

const sourceKeySecret = randomBytes(32);

/**
 * No one can foresee the key: under a known name there could be another member's forgery, or an
 * earlier source that is about to expire. For some hours this process gets the same key again, so
 * that a recovery which keeps failing does not fill the bucket.
 */
function buildSourceKey(sha256: string): string {
  const period = Math.floor(Date.now() / maxPreparedSourceAgeMs);
  const digits = createHmac("sha256", sourceKeySecret).update(`${period} ${sha256}`).digest("hex");
  return bucketKeys.source(digits);
}

/** Uploads a source, and returns its key once it is read back. */
export async function uploadSource(
  { machine: { bucket } }: Pick<ActionContext, "machine">,
  file: string,
  sha256: string,
  metadata: AccessMetadata = {},
): Promise<string> {
  const key = buildSourceKey(sha256);
  await withFailpoints("propose:upload", () =>
    runRecoveryStep("uploading the data", (onProgress) =>
      bucket.upload(key, file, { sha256, metadata: { ...metadata, sha256 }, onProgress }),
    ),
  );
  const stored = await withFailpoints("propose:verify", () =>
    runRecoveryStep("reading the data back", (onProgress) =>
      // Retry while S3 throttles, because a failure here would repeat the whole replay and upload.
      retryWhileThrottled(() => bucket.hashOf(key, onProgress)),
    ),
  );
  if (stored !== sha256) throw new Error(`${key} does not read back with the hash ${sha256}`);
  return key;
}

/** The hash that a source's uploader has stated; only the record's is to be trusted. */
export async function readSourceHash(bucket: Bucket, key: string): Promise<string | undefined> {
  const { metadata } = await bucket.head(key);
  return storedSourceSchema.shape.sha256.safeParse(metadata["sha256"]).data;
}

/** An earlier source is uploaded again, because it may be tagged for expiry already. */
async function copyEarlierSource(
  context: SourceContext,
  { key, sha256, rank }: StoredGenerationSource,
  folder: string,
): Promise<VerifiedSource> {
  const { bucket } = context.machine;
  const file = join(folder, "fetched.db");
  await withFailpoints("propose:fetch", () =>
    runRecoveryStep("fetching and checking the data", () =>
      fetchVerifiedSnapshot(bucket, { key, sha256 }, file, paths.etcdFolder),
    ),
  );
  const metadata = await readAccessMetadata(bucket, key);
  return uploadAndVerifySource(context, { file, sha256, metadata }, rank, folder);
}

const throwawayTarget: RestoreTarget = {
  bump: 1,
  peerUrl: buildPeerUrl("127.0.0.1"),
  token: "tried",
  member: "m1",
  initialCluster: `m1=${buildPeerUrl("127.0.0.1")}`,
};

/** Test-restores the source before the new generation depends on it. */
async function testRestoreSnapshot(
  file: string,
  dataDirectory: string,
  target = throwawayTarget,
): Promise<void> {
  await rm(dataDirectory, { recursive: true, force: true });
  await restoreSnapshot({ file, dataDirectory, etcdFolder: paths.etcdFolder, ...target });
}
