/** Tests the tags and retries of S3 calls. */

import { createHash, randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import type { AwsClients } from "../../../../../scripts/agent/adapters/aws/clients.ts";
import { Bucket } from "../../../../../scripts/agent/adapters/aws/s3.ts";

it("a part of the log has the tags and the key that everything in the bucket has", async () => {
  const sent: unknown[] = [];
  const send = (command: { readonly input: unknown }) => {
    sent.push(command.input);
    return Promise.resolve({});
  };
  const s3 = () => Promise.resolve({ send });
  const bucket = new Bucket({ s3 } as unknown as AwsClients, "bucket");
  bucket.tags = { DataClass: "internal" };
  bucket.keyArn = "arn:key";
  await bucket.create("journal/m1/g000001", Buffer.alloc(0), "00");
  expect(sent).toEqual([
    expect.objectContaining({
      Tagging: "DataClass=internal",
      ServerSideEncryption: "aws:kms",
      SSEKMSKeyId: "arn:key",
    }),
  ]);
});

describe("a file that S3 refuses at first", () => {
  const folder = mkdtempSync(join(tmpdir(), "etcd-upload-"));
  const file = join(folder, "backup.db");
  const bytes = randomBytes(200_000);
  const sha256 = createHash("sha256").update(bytes).digest("hex");
  writeFileSync(file, bytes);
  afterAll(() => {
    rmSync(folder, { recursive: true });
  });

  /** Answers one put after the other with these statuses, and returns what was sent. */
  const uploadedWith = async (...statuses: number[]): Promise<Buffer[]> => {
    const sent: Buffer[] = [];
    const send = async ({ input }: { readonly input: { readonly Body: Readable } }) => {
      if ("Prefix" in input) return { Contents: [] };
      sent.push(await buffer(input.Body));
      const httpStatusCode = statuses[sent.length - 1] ?? 200;
      if (httpStatusCode === 200) return {};
      throw Object.assign(new Error(`${httpStatusCode}`), { $metadata: { httpStatusCode } });
    };
    const clients = { s3: () => Promise.resolve({ send }) } as unknown as AwsClients;
    await new Bucket(clients, "bucket").upload("backups/m1/1.db", file, { sha256 });
    return sent;
  };

  it("is sent again, whole", async () => {
    expect(await uploadedWith(500, 503)).toEqual([bytes, bytes, bytes]);
  });

  it("fails at once when the answer will not change", async () => {
    await expect(uploadedWith(400)).rejects.toThrow("400");
  });
});

describe("an object that S3 does not find at first, as after versioning was enabled", () => {
  const bucketWith = (listed: string): Bucket => {
    let asked = 0;
    const send = ({ input }: { readonly input: object }) => {
      if ("Prefix" in input) return Promise.resolve({ Contents: [{ Key: listed }] });
      asked += 1;
      const absent = { name: "NoSuchKey", $metadata: { httpStatusCode: 404 } };
      const Body = { transformToString: () => Promise.resolve("{}") };
      return asked === 1
        ? Promise.reject(Object.assign(new Error("404"), absent))
        : Promise.resolve({ Body, ETag: "e", ContentLength: 2 });
    };
    return new Bucket({ s3: () => Promise.resolve({ send }) } as unknown as AwsClients, "bucket");
  };

  it("is asked for again if it is listed", async () => {
    expect(await bucketWith("a").get("a")).toEqual({ text: "{}", etag: "e" });
    expect(await bucketWith("a").head("a")).toEqual({ bytes: 2, metadata: {} });
  });

  it("is absent otherwise", async () => {
    expect(await bucketWith("ab").get("a")).toBeUndefined();
  });
});
