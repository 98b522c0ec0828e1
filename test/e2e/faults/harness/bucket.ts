/** Reads and damages the cluster's bucket. */

import { writeFile } from "node:fs/promises";
import type { Readable } from "node:stream";
import { HeadObjectCommand, paginateListObjectsV2, S3 } from "@aws-sdk/client-s3";
import { z } from "zod";
import { createHeaderMiddleware } from "../../../../lab/front/motoClients.ts";
import { labAdminCredentials, motoPort } from "../../../../lab/paths.ts";

/** The parts of the cluster record that the tests read. */
const recordSchema = z.looseObject({
  clusterUid: z.string(),
  generation: z.number(),
  epoch: z.number(),
  phase: z.string(),
  roster: z.array(z.looseObject({ name: z.string() })),
});

/** The cluster record as the tests see it. */
export type SeenRecord = z.infer<typeof recordSchema>;

const recordKey = "control/cluster.json";

/** A backup, as its key describes it. */
export interface SeenBackup {
  readonly key: string;
  readonly generation: number;
  readonly revision: bigint;
  readonly at: number;
}

const backupPattern =
  /^backups\/m\d+\/g(\d{6})-t\d{10}-i\d{16}-r(\d{16})-(\d{8}T\d{6}Z)-[0-9a-f]{64}\.db$/i;

/** The bucket as its owner sees it, with changes that only an accident of the owner could cause. */
export class BucketView {
  readonly #name: string;
  /**
   * Bypasses the front, because a fault must work whatever the bucket's policy and the weather
   * allow.
   */
  readonly #s3: S3;

  constructor(region: string, name: string) {
    this.#name = name;
    const options = { region, credentials: labAdminCredentials, forcePathStyle: true };
    this.#s3 = new S3({ ...options, endpoint: `http://127.0.0.1:${motoPort}` });
  }

  /** When an object was written, in milliseconds of the wall clock. */
  async writtenAt(Key: string): Promise<number> {
    return Number((await this.#s3.headObject({ Bucket: this.#name, Key })).LastModified);
  }

  /** The record as it is now. */
  async record(): Promise<SeenRecord> {
    return recordSchema.parse(JSON.parse(await this.text(recordKey)));
  }

  /** An object's text. */
  async text(key: string): Promise<string> {
    const object = await this.#s3.getObject({ Bucket: this.#name, Key: key });
    return (await object.Body?.transformToString()) ?? "";
  }

  async bytes(Key: string): Promise<Buffer> {
    const { Body } = await this.#s3.getObject({ Bucket: this.#name, Key });
    return Buffer.from((await Body?.transformToByteArray()) ?? []);
  }

  async download(Key: string, file: string): Promise<void> {
    await writeFile(file, (await this.#s3.getObject({ Bucket: this.#name, Key })).Body as Readable);
  }

  /** Keys below a prefix. */
  async keys(prefix: string): Promise<string[]> {
    const request = { Bucket: this.#name, Prefix: prefix };
    const keys: string[] = [];
    for await (const { Contents = [] } of paginateListObjectsV2({ client: this.#s3 }, request))
      keys.push(...Contents.map(({ Key = "" }) => Key));
    return keys;
  }

  /** Keys below a prefix, sorted, each once for every version. */
  async listVersionKeys(Prefix: string): Promise<string[]> {
    const keys: string[] = [];
    for (let markers = {}; ;) {
      const page = await this.#s3.listObjectVersions({ Bucket: this.#name, Prefix, ...markers });
      keys.push(...(page.Versions ?? []).map(({ Key = "" }) => Key));
      if (page.IsTruncated !== true) return keys.sort();
      markers = { KeyMarker: page.NextKeyMarker, VersionIdMarker: page.NextVersionIdMarker };
    }
  }

  /** All backups, the newest last. */
  async backups(): Promise<SeenBackup[]> {
    const found = (await this.keys("backups/")).flatMap((key) => {
      const [, generation, revision, time] = backupPattern.exec(key) ?? [];
      if (generation === undefined || revision === undefined || time === undefined) return [];
      const iso = time.replace(/^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z$/i, "$1-$2-$3T$4:$5:$6Z");
      return [
        { key, generation: Number(generation), revision: BigInt(revision), at: Date.parse(iso) },
      ];
    });
    return found.sort(
      (one, other) => one.generation - other.generation || Number(one.revision - other.revision),
    );
  }

  /** Why a backup was taken. */
  async reasonOf({ key }: SeenBackup): Promise<string | undefined> {
    const { Metadata } = await this.#s3.headObject({ Bucket: this.#name, Key: key });
    return Metadata?.["reason"];
  }

  /** The keys below a prefix that are tagged for expiry, each with its tag's value. */
  async listTagged(prefix: string): Promise<Record<string, string>> {
    const tagged: Record<string, string> = {};
    for (const Key of await this.keys(prefix)) {
      const { TagSet = [] } = await this.#s3.getObjectTagging({ Bucket: this.#name, Key });
      for (const { Value = "" } of TagSet) tagged[Key] = Value;
    }
    return tagged;
  }

  async readLifecycleRules() {
    return (await this.#s3.getBucketLifecycleConfiguration({ Bucket: this.#name })).Rules ?? [];
  }

  /** Makes an object two days older by S3's clock. */
  async age(Key: string): Promise<void> {
    const command = new HeadObjectCommand({ Bucket: this.#name, Key });
    command.middlewareStack.add(createHeaderMiddleware("x-lab-age"), { step: "build" });
    await this.#s3.send(command);
  }

  async overwrite(Key: string, Body: string): Promise<void> {
    await this.#s3.putObject({ Bucket: this.#name, Key, Body });
  }

  async rename(Key: string, to: string): Promise<void> {
    await this.#s3.copyObject({ Bucket: this.#name, Key: to, CopySource: `${this.#name}/${Key}` });
    await this.#s3.deleteObject({ Bucket: this.#name, Key });
  }

  /** Deletes the record, which no policy allows, and returns how to restore it. */
  async deleteRecord(): Promise<() => Promise<void>> {
    const target = { Bucket: this.#name, Key: recordKey };
    await this.#s3.deleteObject(target);
    return async () => {
      const { DeleteMarkers = [] } = await this.#s3.listObjectVersions({
        Bucket: this.#name,
        Prefix: recordKey,
      });
      const marker = DeleteMarkers.find(({ IsLatest }) => IsLatest === true);
      await this.#s3.deleteObject({ ...target, VersionId: marker?.VersionId });
    };
  }

  /** Replaces an object's content, which no policy allows: one byte in its middle changes. */
  async corrupt(key: string): Promise<void> {
    const target = { Bucket: this.#name, Key: key };
    const object = await this.#s3.getObject(target);
    const bytes = Buffer.from((await object.Body?.transformToByteArray()) ?? []);
    const middle = Math.floor(bytes.length / 2);
    bytes[middle] = (bytes[middle] ?? 0) ^ 0xff;
    await this.#s3.putObject({ ...target, Body: bytes, Metadata: object.Metadata });
  }
}
