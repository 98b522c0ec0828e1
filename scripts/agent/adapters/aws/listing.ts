/** Lists the objects under a prefix, page by page. */

import type { _Object } from "@aws-sdk/client-s3";

import type { AwsClients } from "./clients.ts";

export interface ListedObject {
  readonly key: string;
  readonly bytes: number;
  /** By S3's clock, in milliseconds since 1970. */
  readonly storedAt?: number | undefined;
}

/** Which keys under a prefix are needed. */
export interface ObjectKeyRange {
  /** Only keys after this one are listed. */
  readonly after?: string | undefined;
  /**
   * Whether a key lies beyond what is needed. The listing ends with the first page that ends in
   * such a key.
   */
  readonly isPast?: (key: string) => boolean;
}

/** S3 objects in key order. */
export interface ObjectListing {
  readonly objects: readonly ListedObject[];
  /**
   * Whether the range has more than `maxListedKeys` objects, so that the last ones are missing
   * here.
   */
  readonly isTruncated: boolean;
  /** Whether keys beyond the range were left unlisted. */
  readonly hasMore: boolean;
}

/**
 * Limit of one listing, because a compromised member can put any number of objects under its own
 * prefix. It counts keys: where many objects have expired, S3 answers with short or empty pages.
 */
export const maxListedKeys = 200_000;

/**
 * Lists a range of keys below `folder`, which is not part of the keys that are given and returned.
 */
export async function listObjects(
  clients: AwsClients,
  { bucket, folder }: { readonly bucket: string; readonly folder: string },
  prefix: string,
  { after, isPast }: ObjectKeyRange,
): Promise<ObjectListing> {
  const { ListObjectsV2Command } = await import("./sdk/s3.ts");
  const s3 = await clients.s3();
  const objects: ListedObject[] = [];
  let token: string | undefined;
  while (objects.length < maxListedKeys) {
    const page = await s3.send(
      new ListObjectsV2Command({
        Bucket: bucket,
        Prefix: folder + prefix,
        StartAfter: after && folder + after,
        ContinuationToken: token,
      }),
    );
    for (const { Key, Size: bytes = 0, LastModified } of page.Contents ?? []) {
      const storedAt = LastModified?.getTime();
      if (Key !== undefined) objects.push({ key: Key.slice(folder.length), bytes, storedAt });
    }
    token = page.NextContinuationToken;
    const last = objects.at(-1);
    if (token === undefined || (last !== undefined && isPast?.(last.key) === true)) {
      return { objects, isTruncated: false, hasMore: token !== undefined };
    }
  }
  return { objects, isTruncated: true, hasMore: true };
}

interface ObjectLocation {
  readonly Bucket: string;
  readonly Key: string;
}

/** One request is enough: longer keys with the same prefix sort after the exact key. */
export async function findListedObject(
  clients: AwsClients,
  { Bucket, Key: Prefix }: ObjectLocation,
): Promise<_Object | undefined> {
  const { ListObjectsV2Command } = await import("./sdk/s3.ts");
  const s3 = await clients.s3();
  const list = await s3.send(new ListObjectsV2Command({ Bucket, Prefix, MaxKeys: 1 }));
  return list.Contents?.find(({ Key }) => Key === Prefix);
}

/** Whether a key has any version or delete marker. */
export async function hasAnyVersion(
  clients: AwsClients,
  { Bucket, Key: Prefix }: ObjectLocation,
): Promise<boolean> {
  const { ListObjectVersionsCommand } = await import("./sdk/s3.ts");
  const s3 = await clients.s3();
  const list = await s3.send(new ListObjectVersionsCommand({ Bucket, Prefix, MaxKeys: 100 }));
  return [...(list.Versions ?? []), ...(list.DeleteMarkers ?? [])].some(
    ({ Key }) => Key === Prefix,
  );
}
