/** Reads, writes, lists and tags objects in the cluster's bucket. */

import { open, rename, rm, stat } from "node:fs/promises";
import { Readable } from "node:stream";

import type {
  GetObjectCommandOutput,
  HeadObjectCommandOutput,
  PutObjectCommandInput,
} from "@aws-sdk/client-s3";

import { withRetries } from "../../../../components/contract/util/retry.ts";
import {
  nameFailedHead,
  nameUnreadableObject,
} from "../../../../components/contract/util/unreadableObject.ts";
import { buildPutOptions, declarePayloadHash, type AwsClients } from "./clients.ts";
import {
  findListedObject,
  hasAnyVersion,
  listObjects,
  maxListedKeys,
  type ObjectKeyRange,
  type ObjectListing,
} from "./listing.ts";
import { BadObjectError, isNoSuchKey, type ObjectStore, type PutCondition } from "./objectStore.ts";
import { getHttpStatus } from "../../../../components/contract/util/httpStatus.ts";
import {
  defaultPartBytes,
  type ObjectRange,
} from "../../../../components/contract/util/objectParts.ts";
import {
  readAndHashObject,
  verifyDownload,
  streamVerifiedFile,
  uploadInOnePut,
  uploadInParts,
  type ReportProgress,
} from "./transfers.ts";

/** The largest file for a single put, and the part size for larger files and for downloads, in bytes. */
const uploadSizeLimits = { put: 32 * 2 ** 20, part: defaultPartBytes };

/** The most that S3 takes in one put. */
const maxPutBytes = 5 * 2 ** 30;

/** The longest text object that is read into memory. No agent writes a longer one. */
const maxTextObjectBytes = 4 * 2 ** 20;

/** No database is larger: etcd's quota is 8 GiB at most. */
const maxDatabaseBytes = 10 * 2 ** 30;

/** The cluster's S3 bucket, accessed with the machine's role. */
export class Bucket implements ObjectStore {
  readonly #clients: AwsClients;
  readonly #name: string;
  readonly #sizes: typeof uploadSizeLimits;
  readonly #folder: string;
  /** Tags for every object that is stored. */
  tags: Readonly<Record<string, string>> = {};
  /**
   * The bucket's own KMS key. Puts name it, because some accounts deny a put that does not state
   * its encryption.
   */
  keyArn: string | undefined;

  /**
   * `bytes`: the limits of one put, which a test may lower. `folder`: a prefix that is added to
   * every key.
   */
  constructor(clients: AwsClients, name: string, bytes = uploadSizeLimits, folder = "") {
    this.#clients = clients;
    this.#name = name;
    this.#sizes = bytes;
    this.#folder = folder;
  }

  #headers(tags: Readonly<Record<string, string>>): Partial<PutObjectCommandInput> {
    const pairs = Object.entries(tags).map((pair) => pair.map(encodeURIComponent).join("="));
    return {
      ...(pairs.length === 0 ? {} : { Tagging: pairs.join("&") }),
      ...(this.keyArn === undefined
        ? {}
        : { ServerSideEncryption: "aws:kms", SSEKMSKeyId: this.keyArn }),
    };
  }

  /** Returns a view of the objects under a prefix, as if they were a bucket of their own. */
  within(folder: string, View = Bucket): Bucket {
    return new View(this.#clients, this.#name, this.#sizes, this.#folder + folder);
  }

  #named(key: string): { readonly Bucket: string; readonly Key: string } {
    return { Bucket: this.#name, Key: this.#folder + key };
  }

  /**
   * Retries a 404 for a listed object: for minutes after versioning is enabled, S3 may list new
   * objects that it cannot find yet.
   */
  async #found<T>(key: string, read: () => Promise<T>): Promise<T> {
    const isPending = (result: T | undefined): boolean => result === undefined;
    const found = await withRetries({ pausesMs: [250, 500, 1000, 2000], isPending }, () =>
      read().catch(async (error: unknown) => {
        if (getHttpStatus(error) !== 404 || !(await this.#isListed(key))) throw error;
        return undefined;
      }),
    );
    if (found === undefined) throw new Error(`S3 lists ${key} but does not find it yet`);
    return found;
  }

  async #isListed(key: string): Promise<boolean> {
    return (await findListedObject(this.#clients, this.#named(key))) !== undefined;
  }

  async findEtag(key: string): Promise<string | undefined> {
    return (await findListedObject(this.#clients, this.#named(key)))?.ETag;
  }

  async #object(key: string, range: ObjectRange = {}): Promise<GetObjectCommandOutput> {
    const { GetObjectCommand } = await import("./sdk/s3.ts");
    const s3 = await this.#clients.s3();
    const input = { ...this.#named(key), ...range };
    const nameObject = nameUnreadableObject(input.Bucket, input.Key);
    return this.#found(key, () => s3.send(new GetObjectCommand(input)).catch(nameObject));
  }

  async get(key: string): Promise<{ text: string; etag: string } | undefined> {
    try {
      const object = await this.#object(key);
      if (object.Body === undefined || object.ETag === undefined) {
        throw new Error(`the bucket returned ${key} without content`);
      }
      if ((object.ContentLength ?? Infinity) > maxTextObjectBytes) {
        throw new BadObjectError(
          `${key} has ${object.ContentLength ?? "unknown"} bytes, far more than expected`,
          { etag: object.ETag },
        );
      }
      return { text: await object.Body.transformToString(), etag: object.ETag };
    } catch (error) {
      if (isNoSuchKey(error)) {
        return undefined;
      }
      throw error;
    }
  }

  /** Reads an object's first byte, because a HEAD request also succeeds for an archived object. */
  async probe(key: string): Promise<"readable" | "missing" | "archived"> {
    try {
      await (await this.#object(key, { Range: "bytes=0-0" })).Body?.transformToByteArray();
      return "readable";
    } catch (error) {
      if (isNoSuchKey(error)) return "missing";
      if (error instanceof Error && error.name === "InvalidObjectState") return "archived";
      throw error;
    }
  }

  async everExisted(key: string): Promise<boolean> {
    return hasAnyVersion(this.#clients, this.#named(key));
  }

  async put(
    key: string,
    text: string,
    condition: PutCondition,
    metadata: Readonly<Record<string, string>> = {},
  ): Promise<"done" | "refused"> {
    const { PutObjectCommand } = await import("./sdk/s3.ts");
    const s3 = await this.#clients.s3();
    try {
      await this.#tagged((tags) =>
        s3.send(
          new PutObjectCommand({
            ...this.#named(key),
            Body: text,
            ContentType: "application/json",
            Metadata: metadata,
            ...("ifMatch" in condition
              ? { IfMatch: condition.ifMatch }
              : { IfNoneMatch: condition.ifNoneMatch }),
            ...this.#headers(tags),
          }),
        ),
      );
      return "done";
    } catch (error) {
      // 412: the condition does not hold. 409: another put is under way; read again and decide
      // again.
      const status = getHttpStatus(error);
      if (status === 412 || status === 409) {
        return "refused";
      }
      throw error;
    }
  }

  /** Replaces an object that only this member writes. */
  async replace(key: string, text: string): Promise<void> {
    const { PutObjectCommand } = await import("./sdk/s3.ts");
    const s3 = await this.#clients.s3();
    const object = { ...this.#named(key), Body: text, ContentType: "text/plain" };
    await this.#tagged((tags) =>
      s3.send(new PutObjectCommand({ ...object, ...this.#headers(tags) })),
    );
  }

  /**
   * Creates an object from a file; "refused" if it exists already. Throws if the file's hash is not
   * the expected one.
   */
  async upload(
    key: string,
    file: string,
    {
      sha256,
      metadata,
      onProgress,
    }: {
      readonly sha256: string;
      readonly metadata?: Record<string, string>;
      readonly onProgress?: ReportProgress;
    },
  ): Promise<"done" | "refused"> {
    const { size } = await stat(file);
    const object = {
      ...this.#named(key),
      ContentLength: size,
      ContentType: "application/octet-stream",
      IfNoneMatch: "*",
      ...(metadata === undefined ? {} : { Metadata: metadata }),
    };
    const send = async (tags: Readonly<Record<string, string>>): Promise<"done" | "refused"> => {
      const input = { ...object, ...this.#headers(tags) };
      if (size > this.#sizes.put) {
        const chunks = streamVerifiedFile(file, sha256, (bytes) => onProgress?.(bytes / size));
        const Body = Readable.from(chunks, { objectMode: false });
        try {
          return await uploadInParts(this.#clients, { ...input, Body }, this.#sizes.part);
        } catch (error) {
          Body.destroy();
          // An account that demands tags or a KMS key on every put refuses parts, which have neither.
          if (getHttpStatus(error) !== 403 || size > maxPutBytes) throw error;
        }
      }
      // S3 rejects the upload if the content does not match this checksum.
      const ChecksumSHA256 = Buffer.from(sha256, "hex").toString("base64");
      return uploadInOnePut(this.#clients, { ...input, ChecksumSHA256 }, file, () =>
        this.#isListed(key),
      );
    };
    try {
      return await this.#tagged(send);
    } catch (error) {
      const status = getHttpStatus(error);
      // 404, 409: the upload was completed already, but the answer was lost.
      const completed = (status === 404 || status === 409) && (await this.#isListed(key));
      if (status === 412 || completed) {
        return "refused";
      }
      throw error;
    }
  }

  /** Creates an object from memory; "refused" if there is one already. */
  async create(
    key: string,
    bytes: Buffer,
    sha256: string,
    client: "s3" | "s3WithoutRetries" = "s3",
  ): Promise<"done" | "refused"> {
    const { PutObjectCommand } = await import("./sdk/s3.ts");
    const s3 = await this.#clients[client]();
    try {
      await this.#tagged((tags) => {
        const put = new PutObjectCommand({
          ...this.#named(key),
          Body: bytes,
          IfNoneMatch: "*",
          ContentType: "application/octet-stream",
          ChecksumSHA256: Buffer.from(sha256, "hex").toString("base64"),
          ...this.#headers(tags),
        });
        put.middlewareStack.add(declarePayloadHash(sha256), { step: "build" });
        return s3.send(put, buildPutOptions(bytes.length));
      });
      return "done";
    } catch (error) {
      if (getHttpStatus(error) === 412) {
        return "refused";
      }
      throw error;
    }
  }

  /**
   * Downloads an object to a file; removes the file if its hash is wrong. An object above
   * `maxBytes` bytes is refused.
   */
  async download(
    key: string,
    sha256: string,
    file: string,
    maxBytes = maxDatabaseBytes,
    onProgress?: ReportProgress,
  ): Promise<void> {
    const target = await open(`${file}.new`, "w");
    const write = (part: Buffer): Promise<void> => target.writeFile(part);
    const read = this.#readAndHash(key, maxBytes, onProgress, write).finally(() => target.close());
    await verifyDownload(key, sha256, read).catch(async (error: unknown) => {
      await rm(`${file}.new`, { force: true });
      throw error;
    });
    await rename(`${file}.new`, file);
  }

  /** As `download`, for an object so small that a file would cost more than its content. */
  async downloadToMemory(key: string, sha256: string, maxBytes: number): Promise<Buffer> {
    const parts: Buffer[] = [];
    const keep = (part: Buffer): Promise<void> => {
      parts.push(Buffer.from(part));
      return Promise.resolve();
    };
    await verifyDownload(key, sha256, this.#readAndHash(key, maxBytes, undefined, keep));
    return Buffer.concat(parts);
  }

  /** Hash of an object's content; the content is not kept. */
  async hashOf(key: string, onProgress?: ReportProgress): Promise<string> {
    return this.#readAndHash(key, maxDatabaseBytes, onProgress);
  }

  async #readAndHash(
    key: string,
    maxBytes: number,
    onProgress?: ReportProgress,
    write?: (part: Buffer) => Promise<void>,
  ): Promise<string> {
    const get = (range: ObjectRange): Promise<GetObjectCommandOutput> => this.#object(key, range);
    return readAndHashObject(key, get, { ...this.#sizes, maxBytes }, onProgress, write);
  }

  async #sendHead(key: string): Promise<HeadObjectCommandOutput> {
    const { HeadObjectCommand } = await import("./sdk/s3.ts");
    const s3 = await this.#clients.s3();
    const nameObject = nameFailedHead(this.#name, this.#folder + key);
    return s3.send(new HeadObjectCommand(this.#named(key))).catch(nameObject);
  }

  /** An object's size and metadata. */
  async head(
    key: string,
  ): Promise<{ readonly bytes: number; readonly metadata: Readonly<Record<string, string>> }> {
    const head = await this.#found(key, () => this.#sendHead(key));
    return { bytes: head.ContentLength ?? 0, metadata: head.Metadata ?? {} };
  }

  /** Whether S3 has finished replicating an object to every destination. */
  async isReplicated(key: string): Promise<boolean> {
    const { ReplicationStatus = "" } = await this.#sendHead(key);
    // S3's API has both spellings.
    return ["COMPLETED", "COMPLETE"].includes(ReplicationStatus);
  }

  /** Objects with a prefix, in order. The caller has to handle a listing that is truncated. */
  async list(prefix: string, range: ObjectKeyRange = {}): Promise<ObjectListing> {
    return listObjects(this.#clients, { bucket: this.#name, folder: this.#folder }, prefix, range);
  }

  /**
   * All keys with a prefix, in order; only those after `after`, if given. Throws BadObjectError
   * when there are too many.
   */
  async keys(prefix: string, after?: string): Promise<string[]> {
    const { objects, isTruncated } = await this.list(prefix, { after });
    if (isTruncated) {
      throw new BadObjectError(`the bucket lists more than ${maxListedKeys} keys under ${prefix}`);
    }
    return objects.map(({ key }) => key);
  }

  /** Adds a tag to an object, in addition to the tags that every object has. */
  async tag(key: string, tag: { readonly key: string; readonly value: string }): Promise<void> {
    const { PutObjectTaggingCommand } = await import("./sdk/s3.ts");
    const s3 = await this.#clients.s3();
    await this.#tagged((tags) => {
      const all = Object.entries({ ...tags, [tag.key]: tag.value });
      const TagSet = all.map(([Key, Value]) => ({ Key, Value }));
      return s3.send(new PutObjectTaggingCommand({ ...this.#named(key), Tagging: { TagSet } }));
    });
  }

  /**
   * Stores an object with the tags, and retries without them if that is denied: while settings
   * change, the role may not allow this machine's tags yet. The content matters more than its tags.
   * An account that requires tags denies the retry too.
   */
  async #tagged<T>(store: (tags: Readonly<Record<string, string>>) => Promise<T>): Promise<T> {
    try {
      return await store(this.tags);
    } catch (error) {
      if (getHttpStatus(error) !== 403 || Object.keys(this.tags).length === 0) {
        throw error;
      }
      return await store({}).catch((second: unknown) => {
        throw getHttpStatus(second) === 403 ? error : second;
      });
    }
  }
}
