/**
 * The command `prepare`: makes the next generation's source snapshot while the cluster still
 * serves.
 */

import { stat } from "node:fs/promises";

import { z } from "zod";

import { NonRetryableError } from "../../../components/contract/util/retry.ts";
import { bucketKeys } from "../../../components/contract/names/storage.ts";
import { ignoreNotFound } from "../adapters/aws/objectStore.ts";
import { requireClusterRecord } from "../adapters/aws/recordStore.ts";
import type { Bucket } from "../adapters/aws/s3.ts";
import { readDatabase } from "../adapters/datadir/database.ts";
import { cleanImportedSnapshot } from "../adapters/datadir/importedSnapshot.ts";
import { hasMoveAlarm } from "../adapters/datadir/moveAlarm.ts";
import {
  loadApprovedState,
  loadMachineIdentity,
  type Machine,
} from "../adapters/machine/desiredState.ts";
import { getQuotaBytes } from "../adapters/machine/etcdEnvironment.ts";
import { readFileIfExists, writeFileDurably } from "../adapters/os/files.ts";
import { paths } from "../adapters/os/paths.ts";
import { buildAccessMetadata } from "../backup/accessMetadata.ts";
import { sumArchivedLogBytes } from "../cluster/logArchive.ts";
import type { LogPosition } from "../cluster/logPosition.ts";
import { storedSourceSchema, type ClusterRecord } from "../cluster/record.ts";
import { maxPreparedSourceAgeMs } from "../decisions/backup/copyExpiry.ts";
import type { RestoreCutoff } from "../decisions/facts.ts";
import { buildSnapshotAtPoint, type ImportedPoint } from "../history/importedPoint.ts";
import { RecoveryCache } from "../recovery/context.ts";
import { listRestoreCandidates } from "../recovery/copies.ts";
import type { ReplayWorkDir } from "../archive/replay.ts";
import { buildImportedSnapshot } from "../archive/newestSnapshot.ts";
import {
  makeSourceFromBucket,
  uploadAndVerifySource,
  type VerifiedSource,
} from "../recovery/source.ts";
import { withReplayWorkDir } from "./history.ts";

/**
 * What to restore: a copy in this cluster's bucket, or what an operator has copied there from
 * another cluster's.
 */
export type PrepareRestoreRequest = { readonly again: boolean } & (
  | { readonly copy: string; readonly cut: RestoreCutoff | undefined }
  | { readonly uid: string; readonly key: string | undefined }
  | ImportedPoint
);

/**
 * The output of `prepare`. It has no source if the running generation already began with this data.
 */
export interface PrepareRestoreAnswer {
  readonly source?: Pick<VerifiedSource, "key" | "sha256">;
  readonly replayMismatch?: string;
  readonly isReadOnly?: boolean;
}

const verifiedSourceSchema = storedSourceSchema.extend({
  revision: z.int(),
  above: z.int().optional(),
  replayMismatch: z.string().optional(),
});

/**
 * Uploads and test-restores a source while etcd keeps running. Nothing uses the source until
 * `switch` names it in the cluster record.
 */
export async function prepareRestoreSource(
  request: PrepareRestoreRequest,
): Promise<PrepareRestoreAnswer> {
  const machine = await loadMachineIdentity();
  const { config } = await loadApprovedState(machine);
  const { bucket } = machine;
  const { record } = await requireClusterRecord(bucket);
  const isWanted = async (data: SourceIdentity): Promise<boolean> =>
    request.again || !(await isGenerationSource(bucket, record, data));
  const source =
    "uid" in request
      ? await withReplayWorkDir(
          config,
          bucket.within(bucketKeys.imported(request.uid)),
          (workDir) => prepareImportedSource(machine, record, request, workDir, isWanted),
          getQuotaBytes(config),
        )
      : await withReplayWorkDir(
          config,
          bucket,
          (workDir) => prepareLocalSource(machine, record, request, workDir, isWanted),
          getQuotaBytes(config),
        );
  if (source === undefined) return {};
  // Preparing a source stages its file on this machine.
  const isReadOnly = await hasMoveAlarm(paths.staged);
  const { bytes } = await bucket.head(source.key);
  if (bytes > getQuotaBytes(config)) {
    throw new NonRetryableError(
      `the copy has ${bytes} bytes, more than the quota of ${getQuotaBytes(config)}, so etcd would accept no writes: raise backendQuotaGiB first`,
    );
  }
  return { ...(await savePreparedSource(source)), isReadOnly };
}

/**
 * Saves a prepared source for `switch` under its hash, because another operator may be preparing
 * one too.
 */
export async function savePreparedSource(source: VerifiedSource): Promise<PrepareRestoreAnswer> {
  await writeFileDurably(`${paths.prepared}.${source.sha256}`, `${JSON.stringify(source)}\n`);
  const { key, sha256, replayMismatch } = source;
  return { source: { key, sha256 }, ...(replayMismatch === undefined ? {} : { replayMismatch }) };
}

/** Reads the source with this hash that `prepare` saved on this machine. */
export async function readPreparedSource(sha256: string): Promise<VerifiedSource> {
  const file = `${paths.prepared}.${sha256}`;
  const text = (await readFileIfExists(file)) ?? "null";
  const source = verifiedSourceSchema.nullable().parse(JSON.parse(text));
  if (source?.sha256 !== sha256) {
    throw new NonRetryableError(`this machine has not prepared ${sha256}: run the restore again`);
  }
  if (Date.now() - (await stat(file)).mtimeMs > maxPreparedSourceAgeMs) {
    throw new NonRetryableError(
      `the data was prepared over ${maxPreparedSourceAgeMs / 3_600_000} hours ago, and may be about to expire: run the restore again`,
    );
  }
  return source;
}

/** The term of an entry in the log archive is not known before it is read. */
type ArchivedEntryPosition = Omit<LogPosition, "term"> & { readonly term?: number };

/** The metadata in which an imported source has its cluster's uid and its revision there. */
const importOriginField = "imported-from";

/** Every import ranks as generation 1, so its rank alone does not tell it from other data. */
interface SourceIdentity {
  readonly rank: ArchivedEntryPosition;
  /** Set for a copy in this cluster's bucket. */
  readonly key?: string;
  /** Set for an import. */
  readonly origin?: string;
}

async function isGenerationSource(
  bucket: Bucket,
  { source }: ClusterRecord,
  { rank: { generation, term, index }, key, origin }: SourceIdentity,
): Promise<boolean> {
  const hasSameRank =
    source.kind === "snapshot" &&
    source.rank.generation === generation &&
    source.rank.term === (term ?? source.rank.term) &&
    source.rank.index === index;
  if (!hasSameRank) return false;
  if (generation > 1 || key === source.key) return true;
  // A source expires some time after its generation has a proven backup.
  const head = await bucket.head(source.key).catch(ignoreNotFound);
  return head?.metadata[importOriginField] === origin;
}

async function prepareLocalSource(
  machine: Machine,
  record: ClusterRecord,
  request: Exclude<PrepareRestoreRequest, { uid: string }>,
  workDir: ReplayWorkDir,
  isWanted: (data: SourceIdentity) => Promise<boolean>,
): Promise<VerifiedSource | undefined> {
  const context = { machine, processState: new RecoveryCache() };
  const { chosen } = await listRestoreCandidates(context, record, [], request);
  const source = chosen?.source;
  if (source?.kind !== "backup" && source?.kind !== "named") {
    throw new NonRetryableError(`${request.copy} is not a copy in the bucket`);
  }
  const copy = source.kind === "backup" ? source.backup : source;
  const { index } = request.cut ?? ("upTo" in source ? source.upTo : copy.rank);
  const rank = { generation: copy.rank.generation, index };
  if (!(await isWanted({ rank, key: copy.key }))) return undefined;
  const log = source.kind === "backup" ? (source.backup.journal ?? []) : [];
  await workDir.checkRoom?.(copy, sumArchivedLogBytes(copy.rank, log, index));
  const proven = await makeSourceFromBucket(context, source, workDir.folder);
  if (proven === undefined) {
    throw new NonRetryableError(
      `a part of the log after ${copy.key} is damaged: choose an earlier moment`,
    );
  }
  return proven;
}

/** Another cluster's data ranks as generation 1, like an imported backup. */
async function prepareImportedSource(
  machine: Machine,
  record: ClusterRecord,
  request: Extract<PrepareRestoreRequest, { uid: string }>,
  workDir: ReplayWorkDir,
  isWanted: (data: SourceIdentity) => Promise<boolean>,
): Promise<VerifiedSource | undefined> {
  const { uid } = request;
  const pruning = { ...workDir, prunes: true, erasesFreePages: true };
  const snapshot = await ("listing" in request
    ? buildSnapshotAtPoint(machine.bucket, request, pruning)
    : buildImportedSnapshot(machine.bucket, uid, pruning, request.key));
  const { term, consistentIndex, revision = 1n } = await readDatabase(snapshot.file);
  const rank = { generation: 1, term: Number(term), index: Number(consistentIndex) };
  const origin = `${uid}/${revision}`;
  if (!(await isWanted({ rank, origin }))) return undefined;
  const cleaned = await cleanImportedSnapshot(snapshot, uid === record.clusterUid, workDir.log);
  const metadata = { ...(await buildAccessMetadata(cleaned.file)), [importOriginField]: origin };
  return uploadAndVerifySource({ machine }, { ...cleaned, metadata }, rank, workDir.folder);
}
