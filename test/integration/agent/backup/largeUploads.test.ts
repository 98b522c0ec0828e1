/** Tests large uploads under a member's role and the bucket's policy. */

import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { type S3 } from "@aws-sdk/client-s3";
import { buildMemberRolePolicy } from "../../../../components/plan/policies/iamDocuments.ts";
import { buildBackupBucketPolicy } from "../../../../components/plan/policies/resourcePolicies.ts";
import { Bucket } from "../../../../scripts/agent/adapters/aws/s3.ts";
import { provideClients } from "../../../support/agent/agentClients.ts";
import { scaleDeadline } from "../../../support/deadline.ts";
import { makeRole } from "../../../support/lab/frontFixtures.ts";
import {
  createAwsClients,
  region,
  startTestLab,
  type Clients,
  type TestLab,
} from "../../../support/lab/frontSupport.ts";
import { beforeRelease } from "../../../support/repetitions.ts";

const name = "large-uploads";
const folder = mkdtempSync(join(tmpdir(), "etcd-large-"));
const file = join(folder, "backup.db");
const hashOf = (bytes: Buffer): string => createHash("sha256").update(bytes).digest("hex");
/** The least that S3 takes as a part. */
const part = 5 * 2 ** 20;

describe("uploads beyond one put", { timeout: scaleDeadline(600_000) }, () => {
  let lab: TestLab;
  let admin: Clients;
  let member: Record<"s3" | "uploads", S3>;
  /**
   * What S3 says to a completion that is sent again because the first answer was lost, and whether
   * the first one was done.
   */
  let again: { readonly answer: Error; readonly done: boolean } | undefined;

  const upload = (key: string, sha256 = hashOf(readFileSync(file)), put = part) =>
    new Bucket(provideClients(member), name, { put, part }).upload(key, file, {
      sha256,
      metadata: { reason: "scheduled" },
    });

  before(async () => {
    lab = await startTestLab();
    admin = createAwsClients(lab.lab.endpoint);
    await admin.s3.createBucket({
      Bucket: name,
      CreateBucketConfiguration: { LocationConstraint: region },
    });
    const bucketArn = `arn:aws:s3:::${name}`;
    await admin.s3.putBucketPolicy({
      Bucket: name,
      Policy: JSON.stringify(buildBackupBucketPolicy(bucketArn, { cluster: "etcd", region })),
    });
    const scope = {
      partition: "aws",
      region,
      accountId: "123456789012",
      cluster: "test",
      member: "m1",
      zone: `${region}a`,
      bucketArn,
      keyArn: "arn:aws:kms:::key/1",
      volumeSizeGiB: 20,
    };
    await makeRole(admin, "m1", buildMemberRolePolicy(scope).Statement);
    const minted = lab.lab.assembly.credentials.mint({
      kind: "role",
      roleName: "m1",
      instanceId: "i-00000001",
      region,
    });
    const [s3, uploads] = [1, 2].map(() => createAwsClients(lab.lab.endpoint, minted).s3);
    assert.ok(s3 && uploads);
    member = { s3, uploads };
    s3.middlewareStack.add((next, { commandName = "" }) => async (args) => {
      assert.doesNotMatch(commandName, /Part/, "this client does not wait long enough");
      return next(args);
    });
    uploads.middlewareStack.add((next, { commandName }) => async (args) => {
      if (commandName !== "CompleteMultipartUploadCommand" || again === undefined)
        return next(args);
      if (again.done) await next(args);
      throw again.answer;
    });
    writeFileSync(file, randomBytes(2 * part + 1000));
  });

  after(async () => {
    await lab.stop();
    rmSync(folder, { recursive: true });
  });

  it("the lab takes a backup of more than 512 MiB in one put", beforeRelease, async () => {
    const [sparse, key, bytes] = [join(folder, "sparse.db"), "backups/m1/one.db", 513 * 2 ** 20];
    writeFileSync(sparse, "");
    truncateSync(sparse, bytes);
    const sha256 = hashOf(Buffer.alloc(bytes));
    const bucket = new Bucket(provideClients(member), name, { put: Infinity, part });
    assert.equal(await bucket.upload(key, sparse, { sha256 }), "done");
    assert.equal((await admin.s3.headObject({ Bucket: name, Key: key })).ContentLength, bytes);
    await admin.s3.deleteObject({ Bucket: name, Key: key });
  });

  for (const key of ["backups/m1/large.db", "control/sources/large"]) {
    it(`${key}: whole, once, with what is said about it`, async () => {
      assert.equal(await upload(key), "done");
      const object = await admin.s3.getObject({ Bucket: name, Key: key });
      assert.match(object.ETag ?? "", /-3"$/, "three parts");
      assert.deepEqual(object.Metadata, { reason: "scheduled" });
      const bytes = Buffer.from((await object.Body?.transformToByteArray()) ?? []);
      assert.ok(bytes.equals(readFileSync(file)));
      assert.equal(await upload(key), "refused", "what is there is never replaced");
    });
  }

  for (const [status, code] of [
    [404, "NoSuchUpload"],
    [409, "ConditionalRequestConflict"],
  ] as const) {
    it(`${code}: succeeds if it was completed, and fails if not`, async () => {
      const $metadata = { httpStatusCode: status };
      const answer = Object.assign(new Error(code), { name: code, $metadata });
      const key = `control/sources/${status}`;
      again = { answer, done: false };
      await assert.rejects(upload(key), { name: code });
      again = { answer, done: true };
      assert.equal(await upload(key), "refused");
      again = undefined;
      const bytes = await admin.s3.getObject({ Bucket: name, Key: key });
      assert.equal(bytes.ContentLength, 2 * part + 1000);
    });
  }

  for (const [lost, outcome, attempts] of [
    ["request", "done", 2],
    ["answer", "refused", 1],
  ] as const) {
    it(`a single put whose ${lost} is lost is sent ${attempts === 1 ? "once" : "again"}`, async (context) => {
      let sent = 0;
      member.s3.middlewareStack.add(
        (next, { commandName }) =>
          async (args) => {
            if (commandName !== "PutObjectCommand" || ++sent > 1) return next(args);
            if (lost === "answer") await next(args);
            throw new Error("socket hang up");
          },
        { name: "lose" },
      );
      context.after(() => member.s3.middlewareStack.remove("lose"));
      const result = await upload(`control/sources/${lost}`, undefined, Infinity);
      assert.deepEqual([result, sent], [outcome, attempts]);
    });
  }

  it("is not completed when the file changed while it was read", async () => {
    const key = "control/sources/changed";
    await assert.rejects(upload(key, hashOf(Buffer.from("written"))), /should have the hash/);
    await assert.rejects(admin.s3.getObject({ Bucket: name, Key: key }), {
      name: "NoSuchKey",
    });
  });

  it("leaves incomplete uploads to the bucket's lifecycle: a machine deletes nothing", async () => {
    const { Uploads = [] } = await admin.s3.listMultipartUploads({ Bucket: name });
    assert.equal(Uploads.length, 5);
  });

  it("goes in one put, with its tags, where the account refuses untagged parts", async (context) => {
    const Condition = { Null: { "s3:RequestObjectTag/class": "true" } };
    const key = "control/sources/tagged";
    const Resource = "*";
    const denials = [{ Sid: "Tags", Effect: "Deny", Action: "s3:PutObject", Resource, Condition }];
    const deny = (denials: object[]) =>
      fetch(`${lab.lab.endpoint}/_lab/account`, {
        method: "POST",
        body: JSON.stringify({ denials }),
      });
    assert.equal((await deny(denials)).status, 200);
    context.after(() => deny([]));
    const bucket = new Bucket(provideClients({ s3: admin.s3, uploads: admin.s3 }), name, {
      put: part,
      part,
    });
    bucket.tags = { class: "internal" };
    assert.equal(await bucket.upload(key, file, { sha256: hashOf(readFileSync(file)) }), "done");
    const { TagCount, ETag = "" } = await admin.s3.getObject({ Bucket: name, Key: key });
    assert.deepEqual([TagCount, ETag.includes("-")], [1, false]);
  });

  it("has no right to another member's backups, in parts or not", async () => {
    await assert.rejects(upload("backups/m2/large.db"), { name: "AccessDenied" });
  });
});
