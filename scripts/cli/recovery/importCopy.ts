/** Puts objects under this bucket's import prefix, where the agents can read them for a day. */

import { Readable } from "node:stream";
import type { PutObjectCommandInput, S3 } from "@aws-sdk/client-s3";
import { Upload } from "@aws-sdk/lib-storage";
import pMap from "p-map";
import { bucketKeys, thinnedBackupTag } from "../../../components/contract/names/storage.ts";
import { getHttpStatus } from "../../../components/contract/util/httpStatus.ts";
import {
  copyObjectParts,
  defaultPartBytes,
  partsInFlight,
} from "../../../components/contract/util/objectParts.ts";
import {
  nameFailedHead,
  nameUnreadableObject,
} from "../../../components/contract/util/unreadableObject.ts";
import { formatPercent, listStoredObjects, type StoredObject } from "../aws/backups.ts";
import { printProgress } from "../terminal/output.ts";
import { progressReporter } from "../terminal/progress.ts";

/** S3's limit for CopyObject. */
const maxDirectCopyBytes = 5 * 2 ** 30;

/** The SDK opens at most 50 connections to a host. */
const maxDirectCopies = 48;

/**
 * How many objects of which size pass through this machine at once. With no more than 32 MiB under
 * way, each part arrives within its timeout even at 1 Mbit/s.
 */
const relayGroups = [
  { maxBytes: (defaultPartBytes * partsInFlight) / 16, atOnce: 16 },
  { maxBytes: defaultPartBytes, atOnce: partsInFlight },
  { maxBytes: Infinity, atOnce: 1 },
] as const;

/** S3 may expire a copy once it is a day old, so this leaves the restore half a day to read it. */
const maxReusedAgeMs = 12 * 3600_000;

/** A client for each bucket of an import, because their regions may differ. */
export interface ImportClients {
  readonly source: S3;
  readonly destination: S3;
}

/** A place in this cluster's bucket. Some accounts deny a write that does not name the KMS key. */
interface ExpiringPlace {
  readonly bucket: string;
  readonly keyArn: string | undefined;
  readonly key: string;
}

/**
 * Selects the objects that have no usable copy. Keys hold their content's hash, which the member
 * checks, and members cannot write copies. But a damaged or forged original may have been replaced
 * since it was copied.
 *
 * @param copies what is under the import prefix, with the prefix removed from the keys
 */
export function selectObjectsToCopy(
  originals: readonly StoredObject[],
  copies: readonly StoredObject[],
  now: number,
): StoredObject[] {
  const copiesByKey = new Map(copies.map((copy) => [copy.key, copy]));
  return originals.filter(({ key, bytes, modifiedAt }) => {
    const copy = copiesByKey.get(key);
    return copy?.bytes !== bytes || copy.modifiedAt < Math.max(modifiedAt, now - maxReusedAgeMs);
  });
}

/**
 * Copies another cluster's objects, and then its record. It skips what an earlier run has copied.
 * S3 copies from bucket to bucket; what it cannot or will not copy passes through this machine.
 */
export async function copyToImportPrefix(
  clients: ImportClients,
  from: string,
  to: { readonly bucket: string; readonly uid: string; readonly objects: readonly StoredObject[] },
): Promise<void> {
  const { bucket, objects } = to;
  const { destination } = clients;
  const prefix = bucketKeys.imported(to.uid);
  const [keyArn, copies] = await progressReporter.during("looking for earlier copies", async () =>
    Promise.all([
      readBucketKmsKey(destination, bucket),
      listEarlierCopies(destination, bucket, prefix),
    ]),
  );
  const missing = selectObjectsToCopy(objects, copies, Date.now());
  if (missing.length < objects.length) {
    printProgress(
      `${objects.length - missing.length} of ${objects.length} objects are already there`,
    );
  }
  const copier = new ObjectCopier(clients, from, { bucket, keyArn, key: prefix });
  await progressReporter.during(
    () => `copying, ${copier.copied} of ${missing.length + 1} objects done${copier.detail}`,
    async () => {
      await copier.copyObjects(missing);
      await copier.copyObjects([{ key: bucketKeys.record, bytes: 0 }]);
    },
  );
}

async function listEarlierCopies(
  client: S3,
  bucket: string,
  prefix: string,
): Promise<StoredObject[]> {
  try {
    const copies = await listStoredObjects(client, bucket, prefix);
    return copies.map((copy) => ({ ...copy, key: copy.key.slice(prefix.length) }));
  } catch (error) {
    // An import needs no right to list this bucket: without it, everything is copied.
    if (getHttpStatus(error) === 403) return [];
    throw error;
  }
}

type ObjectToCopy = Pick<StoredObject, "key" | "bytes">;

/** Has S3 copy objects until it first refuses, and relays the rest through this machine. */
class ObjectCopier {
  copied = 0;
  /** How far the large object is that passes through this machine, such as ", the next at 42 %". */
  detail = "";
  #isRefused = false;
  readonly #clients: ImportClients;
  readonly #from: string;
  readonly #prefix: ExpiringPlace;

  constructor(clients: ImportClients, from: string, prefix: ExpiringPlace) {
    this.#clients = clients;
    this.#from = from;
    this.#prefix = prefix;
  }

  async copyObjects(objects: readonly ObjectToCopy[]): Promise<void> {
    const left: ObjectToCopy[] = [];
    await pMap(
      objects,
      async (object) => {
        if (await this.#tryDirectCopy(object)) this.copied += 1;
        else left.push(object);
      },
      { concurrency: maxDirectCopies },
    );
    for (const group of relayGroups) {
      const members = left.filter(
        ({ bytes }) => relayGroups.find(({ maxBytes }) => bytes <= maxBytes) === group,
      );
      await pMap(members, async (object) => this.#relayObject(object), {
        concurrency: group.atOnce,
      });
    }
  }

  async #tryDirectCopy({ key, bytes }: ObjectToCopy): Promise<boolean> {
    if (this.#isRefused) return false;
    if (bytes > maxDirectCopyBytes) {
      printProgress(`${key} passes through this machine: S3 copies at most 5 GB at once`);
      return false;
    }
    try {
      // The client has no timeout, so a copy may take minutes. The SDK retries and throws an error
      // that S3 sends with status 200.
      const { CopyObjectResult } = await this.#clients.destination.copyObject({
        ...buildExpiringWrite(this.#placeCopy(key)),
        CopySource: [this.#from, ...key.split("/")].map(encodeURIComponent).join("/"),
        TaggingDirective: "REPLACE",
        // The agent takes a backup without metadata for an imported one.
        MetadataDirective: "REPLACE",
        // By default S3 copies annotations, which takes further permissions.
        AnnotationDirective: "EXCLUDE",
      });
      // Only this part of the answer says that the copy is complete.
      return CopyObjectResult?.ETag !== undefined;
    } catch (error) {
      // If S3 does not answer at all, the other way would only fail later.
      if (!(error instanceof Error) || getHttpStatus(error) === undefined) throw error;
      this.#noteRefusal(error);
      return false;
    }
  }

  #noteRefusal({ name, message }: Error): void {
    if (this.#isRefused) return;
    this.#isRefused = true;
    printProgress(
      `S3 does not copy from bucket to bucket (${name}: ${message}), so the data passes through this machine, which is slower`,
    );
  }

  async #relayObject({ key, bytes }: ObjectToCopy): Promise<void> {
    const parts = copyObjectParts(async (range) =>
      this.#clients.source
        .getObject({ Bucket: this.#from, Key: key, ...range })
        .catch(nameUnreadableObject(this.#from, key)),
    );
    const body = Readable.from(parts, { objectMode: false });
    await putExpiringObject(this.#clients.destination, this.#placeCopy(key), body, (sent) => {
      if (bytes > defaultPartBytes) this.detail = `, the next at ${formatPercent(sent, bytes)}`;
    });
    this.detail = "";
    this.copied += 1;
  }

  #placeCopy(key: string): ExpiringPlace {
    return { ...this.#prefix, key: this.#prefix.key + key };
  }
}

export async function readBucketKmsKey(client: S3, bucket: string): Promise<string | undefined> {
  const head = client.headObject({ Bucket: bucket, Key: bucketKeys.record });
  return (await head.catch(nameFailedHead(bucket, bucketKeys.record))).SSEKMSKeyId;
}

type ExpiringWrite = Pick<
  PutObjectCommandInput,
  "Bucket" | "Key" | "Tagging" | "ServerSideEncryption" | "SSEKMSKeyId"
>;

/** The tag makes the bucket's lifecycle rule delete the object within days. */
function buildExpiringWrite({ bucket, keyArn, key }: ExpiringPlace): ExpiringWrite {
  return {
    Bucket: bucket,
    Key: key,
    Tagging: `${thinnedBackupTag.key}=${thinnedBackupTag.value}`,
    ...(keyArn === undefined ? {} : { ServerSideEncryption: "aws:kms", SSEKMSKeyId: keyArn }),
  };
}

/** Uploads an object that expires within days. `onProgress` gets the bytes that are sent so far. */
export async function putExpiringObject(
  client: S3,
  place: ExpiringPlace,
  Body: Readable,
  onProgress?: (bytes: number) => void,
): Promise<void> {
  // The bucket's lifecycle removes uploads that were not completed.
  const params = { ...buildExpiringWrite(place), Body };
  const upload = new Upload({ client, params, leavePartsOnError: true });
  upload.on("httpUploadProgress", ({ loaded = 0 }) => onProgress?.(loaded));
  await upload.done();
}
