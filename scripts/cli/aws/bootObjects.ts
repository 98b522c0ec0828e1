/**
 * Finds the objects that a member's next machine needs and could not read. It judges them by the
 * bucket's listing, because a viewer may read neither artifacts nor desired states.
 */

import { GetObjectCommand, paginateListObjectsV2, type _Object } from "@aws-sdk/client-s3";
import type { UnreadableObject } from "../../../components/contract/limits/launchBlockers.ts";
import { bucketKeys, followWantedPointer } from "../../../components/contract/names/storage.ts";
import { clusterDescriptionSchema } from "../../../components/contract/stored/clusterDescription.ts";
import { parseUnsanitizedJson } from "../terminal/untrustedText.ts";
import { createS3Client } from "./bucketClient.ts";
import { getAwsClientConfig } from "./credentials.ts";

/** An object in these classes has to be restored before it can be read. */
const archiveStorageClasses: readonly unknown[] = ["GLACIER", "DEEP_ARCHIVE"];

/** A member writes its own `approved` pointer, and could make it any size. */
const maxTextBytes = 4 * 2 ** 20;

/** The description and a desired state name their artifacts alike. */
const namedArtifactsSchema = clusterDescriptionSchema.pick({ artifacts: true });

/** Never throws: an object about which S3 says nothing counts as readable. */
export class BootObjectCheck {
  readonly #client = createS3Client(getAwsClientConfig("quick"));
  readonly #bucket: string;
  readonly #limit: { readonly abortSignal: AbortSignal };
  readonly #listings = new Map<string, Promise<_Object[] | undefined>>();
  #described: Promise<string[] | undefined> | undefined;

  constructor(bucket: string, limit: { readonly abortSignal: AbortSignal }) {
    this.#bucket = bucket;
    this.#limit = limit;
  }

  async listUnreadable(member: string): Promise<UnreadableObject[]> {
    const keys = await this.#listBootKeys(member);
    return (await Promise.all(keys.map((key) => this.#judgeObject(key)))).flat();
  }

  /** Follows the pointers as boot.sh does. */
  async #listBootKeys(member: string): Promise<string[]> {
    const [approvedKey, wantedKey] = [bucketKeys.approved(member), bucketKeys.wanted(member)];
    const [approved, wanted, described] = await Promise.all([
      this.#readText(approvedKey).catch(() => ""),
      this.#readText(wantedKey).catch(() => ""),
      (this.#described ??= this.#readArtifactKeys(bucketKeys.description)),
    ]);
    const follows = approved === followWantedPointer;
    const pointers = follows ? [approvedKey, wantedKey] : [approvedKey];
    const sha256 = follows ? wanted : approved;
    if (!/^[0-9a-f]{64}$/.test(sha256)) return [...pointers, ...(described ?? [])];
    const stateKey = bucketKeys.config(member, sha256);
    // The description names the newest artifacts. Before its turn, a member may need older ones.
    const isDescribed = sha256 === wanted && described !== undefined;
    const own = isDescribed ? undefined : await this.#readArtifactKeys(stateKey);
    return [...pointers, stateKey, ...(own ?? described ?? [])];
  }

  async #readArtifactKeys(key: string): Promise<string[] | undefined> {
    try {
      const { artifacts } = parseUnsanitizedJson(namedArtifactsSchema, await this.#readText(key));
      return artifacts && Object.values(artifacts).map(({ sha256 }) => bucketKeys.artifact(sha256));
    } catch {
      return undefined;
    }
  }

  async #readText(Key: string): Promise<string> {
    const get = new GetObjectCommand({ Bucket: this.#bucket, Key });
    const { Body, ContentLength = 0 } = await this.#client.send(get, this.#limit);
    if (Body === undefined || ContentLength > maxTextBytes) return "";
    return (await Body.transformToString()).trim();
  }

  async #judgeObject(key: string): Promise<UnreadableObject[]> {
    const folder = key.slice(0, key.lastIndexOf("/") + 1);
    const listing = this.#listings.get(folder) ?? this.#listFolder(folder).catch(() => undefined);
    this.#listings.set(folder, listing);
    const objects = await listing;
    if (objects === undefined) return [];
    const found = objects.find(({ Key }) => Key === key);
    if (found === undefined) return [{ key, state: "missing" }];
    const isArchived =
      archiveStorageClasses.includes(found.StorageClass) &&
      found.RestoreStatus?.RestoreExpiryDate === undefined;
    return isArchived ? [{ key, state: "archived" }] : [];
  }

  async #listFolder(Prefix: string): Promise<_Object[]> {
    const objects: _Object[] = [];
    const pages = paginateListObjectsV2(
      { client: this.#client },
      { Bucket: this.#bucket, Prefix, OptionalObjectAttributes: ["RestoreStatus"] },
      this.#limit,
    );
    for await (const { Contents = [] } of pages) objects.push(...Contents);
    return objects;
  }
}
