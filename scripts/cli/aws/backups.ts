/**
 * Reads the cluster record and the list of backups from a bucket, with the operator's credentials.
 * Any member can write both, so they are validated.
 */

import {
  GetObjectCommand,
  paginateListObjectsV2,
  type S3Client,
  type _Object,
} from "@aws-sdk/client-s3";
import { z } from "zod";
import { bucketKeys } from "../../../components/contract/names/storage.ts";
import { splitBackupKey } from "../../../components/contract/stored/backupKey.ts";
import { parseSanitizedJson } from "../terminal/untrustedText.ts";
import { UsageError } from "../terminal/errors.ts";
import { explainFailedRead } from "./failedRead.ts";

/** Size limit for a JSON object in the bucket; valid records and reports are much smaller. */
const maxJsonObjectBytes = 2 ** 20;

const recordSummarySchema = z.object({
  clusterUid: z.uuid(),
  generation: z.int().min(1),
  token: z.string().optional(),
  epoch: z.int().optional(),
  phase: z.enum(["open", "rollCall"]).optional(),
  source: z.object({
    kind: z.enum(["new", "snapshot"]),
    bump: z.int().optional(),
    key: z
      .string()
      .regex(/^control\/sources\/[0-9a-f]{64}$/)
      .optional(),
  }),
  earlierSources: z.array(z.object({ key: z.string() })).optional(),
});

/** The fields of the cluster record that the commands read. */
export type ClusterRecordSummary = z.infer<typeof recordSummarySchema>;

/** Parses a bucket's name, which may also be typed as `s3://name/` or as an ARN. */
export function parseBucketName(text: string): string {
  const name = text
    .trim()
    .replace(/^(s3:\/\/|arn:aws[a-z-]*:s3:::)/, "")
    .replace(/\/$/, "");
  if (/^[a-z0-9][a-z0-9.-]{2,62}$/.test(name)) return name;
  throw new UsageError(`--from ${text}: expected the name of a cluster's bucket, without a path`);
}

/** Reads a small JSON object from S3. Returns undefined if it does not match the schema. */
export async function readJsonObject<T>(
  client: S3Client,
  bucket: string,
  key: string,
  schema: z.ZodType<T>,
  versionId?: string,
): Promise<T | undefined> {
  const object = { Bucket: bucket, Key: key, VersionId: versionId };
  const get = new GetObjectCommand(object);
  const { Body, ContentLength = 0 } = await client.send(get).catch(async (error: unknown) => {
    throw await explainFailedRead(client, object, error);
  });
  const text = ContentLength > maxJsonObjectBytes ? "" : await Body?.transformToString();
  try {
    return parseSanitizedJson(schema, text ?? "");
  } catch {
    return undefined;
  }
}

export async function readRecordSummary(
  client: S3Client,
  bucket: string,
): Promise<ClusterRecordSummary> {
  const record = await readJsonObject(client, bucket, bucketKeys.record, recordSummarySchema);
  if (record === undefined) {
    throw new Error(`${bucketKeys.record} in ${bucket} is not a cluster's record`);
  }
  return record;
}

export async function listBucketObjects(
  client: S3Client,
  bucket: string,
  prefix: string,
  after?: string,
): Promise<_Object[]> {
  const objects: _Object[] = [];
  const list = { Bucket: bucket, Prefix: prefix, StartAfter: after };
  for await (const page of paginateListObjectsV2({ client }, list)) {
    objects.push(...(page.Contents ?? []));
  }
  return objects;
}

export interface StoredObject {
  readonly key: string;
  readonly bytes: number;
  /** In milliseconds since 1970, by S3's clock. */
  readonly modifiedAt: number;
}

export async function listStoredObjects(
  client: S3Client,
  bucket: string,
  prefix: string,
  after?: string,
): Promise<StoredObject[]> {
  return (await listBucketObjects(client, bucket, prefix, after)).map(
    ({ Key = "", Size = 0, LastModified }) => ({
      key: Key,
      bytes: Size,
      modifiedAt: LastModified?.getTime() ?? 0,
    }),
  );
}

/** Says how much of an object is transferred, such as "42 %". */
export const formatPercent = (bytes: number, ofBytes: number): string =>
  `${Math.floor((100 * bytes) / Math.max(1, ofBytes))} %`;

/** A backup's metadata, parsed from its S3 key. */
export interface ListedBackup {
  readonly key: string;
  readonly member: string;
  readonly generation: number;
  /**
   * Generation, term and index, zero-padded, so that sorting the text gives the raft log's order.
   */
  readonly position: string;
  readonly revision: number;
  /** When the backup was taken, in UTC, such as 2026-12-17T15:03:10Z. */
  readonly takenAt: string;
}

/** Returns undefined if the S3 key is not that of a backup. */
export function parseListedBackup(key: string): ListedBackup | undefined {
  const found = splitBackupKey(key);
  if (found === undefined) return undefined;
  const { member, rank, position, revision, time } = found;
  return { key, member, generation: rank.generation, position, revision, takenAt: time };
}

/** Sorts backups by their position in the raft log, newest first. */
export function compareListedBackups(a: ListedBackup, b: ListedBackup): number {
  return `${a.position}${a.takenAt}` < `${b.position}${b.takenAt}` ? 1 : -1;
}

/**
 * Lists backups, newest first. Generations after `upTo` are ignored, because a compromised member
 * could have forged them.
 */
export async function listBucketBackups(
  client: S3Client,
  bucket: string,
  upTo: number,
): Promise<(ListedBackup & { readonly bytes: number })[]> {
  return (await listBucketObjects(client, bucket, "backups/m"))
    .flatMap(({ Key = "", Size = 0 }) => {
      const backup = parseListedBackup(Key);
      return backup === undefined || backup.generation > upTo ? [] : [{ ...backup, bytes: Size }];
    })
    .sort(compareListedBackups);
}
