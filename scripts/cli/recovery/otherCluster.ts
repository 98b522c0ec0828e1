/**
 * Copies another cluster's newest data into this cluster's bucket, where the agents can read it.
 */

import { Readable } from "node:stream";
import { S3ServiceException, type PutObjectCommandInput, type S3 } from "@aws-sdk/client-s3";
import { Upload } from "@aws-sdk/lib-storage";
import { nameFailedHead } from "../../../components/contract/util/unreadableObject.ts";
import {
  allMemberNames,
  bucketKeys,
  thinnedBackupTag,
} from "../../../components/contract/names/storage.ts";
import {
  parseListedBackup,
  parseBucketName,
  compareListedBackups,
  listBucketObjects,
  readRecordSummary,
  type ClusterRecordSummary,
} from "../aws/backups.ts";
import { copyObjectParts } from "../../../components/contract/util/objectParts.ts";

/** The tag that makes the bucket's lifecycle rule delete an object within days. */
const expiringObjectTag = `${thinnedBackupTag.key}=${thinnedBackupTag.value}`;

const maxParallelCopies = 16;

/** What to copy from the other cluster's bucket. */
export interface BackupToImport {
  readonly key: string;
  /** The position at which to start copying the log archive; absent if the user named a backup. */
  readonly logFrom?: string;
}

/**
 * Chooses the backup to import; throws if there is none.
 *
 * @param key the backup that the user named; by default the newest, with the log archive after it
 */
export function chooseBackupToImport(
  other: ClusterRecordSummary,
  keys: readonly string[],
  key: string | undefined,
): BackupToImport {
  const [found] = keys
    .flatMap((each) => parseListedBackup(each) ?? [])
    // Ignore generations after the record's: a compromised member could have forged them.
    .filter((each) => each.generation <= other.generation && (key ?? each.key) === each.key)
    .sort(compareListedBackups);
  if (found === undefined) {
    throw new Error(
      key === undefined
        ? "there is no backup in that bucket"
        : `${key} is not among the ${keys.length} backups in that bucket`,
    );
  }
  // If the current generation has no backup yet, copy its whole log, to replay on its source.
  const logFrom =
    found.generation === other.generation
      ? found.position
      : `g${String(other.generation).padStart(6, "0")}`;
  return { key: found.key, ...(key === undefined ? { logFrom } : {}) };
}

/**
 * Throws if the other bucket is this cluster's own, or does not belong to the given cluster uid.
 */
export function assertDifferentCluster(
  own: ClusterRecordSummary,
  other: ClusterRecordSummary,
  uid = other.clusterUid,
): void {
  if (other.clusterUid !== uid) {
    throw new Error(
      `the bucket belongs to cluster ${other.clusterUid}, not ${uid}; check that it is the right bucket`,
    );
  }
  if (own.clusterUid === uid) {
    throw new Error(
      `${uid} is this cluster: its backups are already there, use \`etcd-cluster restore --copy\``,
    );
  }
}

/** The buckets and S3 keys of an import. */
export interface BackupImportObjects {
  readonly from: string;
  readonly to: string;
  /** The other cluster's `clusterUid`. */
  readonly uid: string;
  /** This cluster's record. */
  readonly own: ClusterRecordSummary;
  readonly backup: string;
  readonly log: readonly string[];
}

/** Reads both buckets to find what has to be copied; changes nothing. */
export async function findImportObjects(
  client: S3,
  request: {
    readonly from: string;
    readonly to: string;
    readonly key: string | undefined;
    readonly uid?: string | undefined;
  },
): Promise<BackupImportObjects> {
  const { to, key } = request;
  const from = parseBucketName(request.from);
  const [other, own] = await Promise.all([
    readRecordSummary(client, from),
    readRecordSummary(client, to),
  ]);
  assertDifferentCluster(own, other, request.uid);
  const keys = (await listBucketObjects(client, from, "backups/m")).map(({ Key = "" }) => Key);
  const { key: backup, logFrom } = chooseBackupToImport(other, keys, key);
  const log =
    logFrom === undefined
      ? []
      : [
          ...(await listLogArchiveKeys(client, from, logFrom)),
          // A generation with a backup no longer needs its source, which a copy in another region
          // may lack.
          ...(logFrom.includes("-") || other.source.key === undefined ? [] : [other.source.key]),
        ];
  return { from, to, uid: other.clusterUid, own, backup, log };
}

/** Names the backup, and the number of log archive objects after it. */
export function describeImportObjects({ backup, log }: BackupImportObjects): string {
  return log.length === 0 ? backup : `${backup}, and ${log.length} objects of the log after it`;
}

export async function copyImportObjects(
  client: S3,
  { from, to, uid, backup, log }: BackupImportObjects,
): Promise<void> {
  const keyArn = await readBucketKmsKey(client, to);
  await copyToImportPrefix(client, from, { bucket: to, keyArn, uid, keys: [backup, ...log] });
}

/** Lists the log archive from a position to the end of its generation, and the leader reports. */
async function listLogArchiveKeys(client: S3, bucket: string, from: string): Promise<string[]> {
  const keysIn = async (prefix: string, after?: string): Promise<string[]> =>
    (await listBucketObjects(client, bucket, prefix, after)).map(({ Key = "" }) => Key);
  const [generation = ""] = from.split("-");
  const lists = allMemberNames.flatMap((member) => [
    ...[bucketKeys.journal(member), bucketKeys.recentArchive(member)].map(async (folder) =>
      keysIn(`${folder}${generation}-`, folder + from),
    ),
    keysIn(`${bucketKeys.leaderReports(member)}${generation}-`),
  ]);
  return (await Promise.all(lists)).flat();
}

/**
 * Copies objects under this bucket's import prefix, skipping those that exist, so that it is safe
 * to repeat. The cluster record is copied last.
 *
 * @param from the other cluster's bucket
 * @param to `keyArn` is the bucket's KMS key: some accounts deny a put that does not name it
 */
export async function copyToImportPrefix(
  client: S3,
  from: string,
  to: { bucket: string; keyArn: string | undefined; uid: string; keys: readonly string[] },
): Promise<void> {
  const { bucket, keyArn, uid, keys } = to;
  const copy = async (key: string, condition: { IfNoneMatch?: string }): Promise<void> => {
    const parts = copyObjectParts((range) =>
      client.getObject({ Bucket: from, Key: key, ...range }),
    );
    await putExpiringObject(
      client,
      { bucket, keyArn, key: bucketKeys.imported(uid) + key },
      Readable.from(parts, { objectMode: false }),
      condition,
    );
  };
  for (let at = 0; at < keys.length; at += maxParallelCopies) {
    await Promise.all(
      keys.slice(at, at + maxParallelCopies).map(async (key) => copy(key, { IfNoneMatch: "*" })),
    );
  }
  await copy(bucketKeys.record, {});
}

export async function readBucketKmsKey(client: S3, bucket: string): Promise<string | undefined> {
  const head = client.headObject({ Bucket: bucket, Key: bucketKeys.record });
  return (await head.catch(nameFailedHead(bucket, bucketKeys.record))).SSEKMSKeyId;
}

/**
 * Uploads an object that expires within days. With `IfNoneMatch`, an existing object is no error.
 */
export async function putExpiringObject(
  client: S3,
  { bucket, keyArn, key }: { bucket: string; keyArn: string | undefined; key: string },
  Body: NonNullable<PutObjectCommandInput["Body"]>,
  condition: { IfNoneMatch?: string } = {},
): Promise<void> {
  const encryption =
    keyArn === undefined ? {} : ({ ServerSideEncryption: "aws:kms", SSEKMSKeyId: keyArn } as const);
  const place = { Bucket: bucket, Key: key, Tagging: expiringObjectTag };
  try {
    // The bucket's lifecycle removes uploads that were not completed.
    await new Upload({
      client,
      params: { ...place, Body, ...condition, ...encryption },
      leavePartsOnError: true,
    }).done();
  } catch (error) {
    const isThere = error instanceof S3ServiceException && error.$metadata.httpStatusCode === 412;
    if (!isThere) throw error;
  }
}
