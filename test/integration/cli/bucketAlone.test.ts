/**
 * Tests the commands that take only a bucket's name, against the lab's S3, KMS and IAM. They run in
 * an empty folder, with no Pulumi.
 */

import assert from "node:assert/strict";
import { createHash, randomUUID } from "node:crypto";
import { mkdtempSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { gzipSync } from "node:zlib";
import type { BucketLocationConstraint } from "@aws-sdk/client-s3";
import { buildPhysicalNames } from "../../../components/contract/names/names.ts";
import { bucketKeys } from "../../../components/contract/names/storage.ts";
import { buildEventObjectKey } from "../../../components/contract/stored/events.ts";
import { buildLogKey } from "../../../components/contract/stored/memberLogs.ts";
import { buildViewerPolicy } from "../../../components/plan/policies/peoplePolicies.ts";
import { labAccountId, labAdminCredentials } from "../../../lab/paths.ts";
import { createRoleSession } from "../../support/lab/deployRoles.ts";
import { createAwsClients, region, startTestLab } from "../../support/lab/frontSupport.ts";
import { callCli } from "../../support/inProcess/programs.ts";

const lab = await startTestLab();
after(() => lab.stop());
const { endpoint } = lab.lab;
const aws = createAwsClients(endpoint);

const content = "a snapshot";
const hash = createHash("sha256").update(content).digest("hex");
const formatBackupKey = (n: number): string =>
  `backups/m1/g000001-t0000000002-i000000000000001${n}-r000000000000000${n}-20260102T03040${n}Z-${hash}.db`;
const [imported, named] = [formatBackupKey(1), formatBackupKey(2)];
const at = Date.parse("2026-01-02T03:00:00Z");
const logKey = buildLogKey("m3", { since: at, until: at + 1, instanceId: "i-0a", units: ["etcd"] });
const eventKeys = ["0000000a", "0000000b"].map((id) => buildEventObjectKey("m3", at, id));

/** Creates what a destroy keeps of a bucket, or of a copy, which has no logs and no events. */
async function createKeptBucket(Bucket: string, place: string, kind: "own" | "copy") {
  const { s3, kms } = createAwsClients(endpoint, undefined, place);
  const KeyId = (await kms.createKey({})).KeyMetadata?.Arn ?? "";
  const LocationConstraint = place as BucketLocationConstraint;
  await s3.createBucket({ Bucket, CreateBucketConfiguration: { LocationConstraint } });
  const byDefault = { SSEAlgorithm: "aws:kms", KMSMasterKeyID: KeyId } as const;
  const Rules = [{ ApplyServerSideEncryptionByDefault: byDefault }];
  await s3.putBucketEncryption({ Bucket, ServerSideEncryptionConfiguration: { Rules } });
  const record = { clusterUid: randomUUID(), generation: 1, source: { kind: "new" } };
  await s3.putObject({ Bucket, Key: bucketKeys.record, Body: JSON.stringify(record) });
  await s3.putObject({ Bucket, Key: imported, Body: content });
  await s3.putObject({ Bucket, Key: named, Body: content, Metadata: { reason: "release-42" } });
  if (kind === "own") {
    await s3.putObject({ Bucket, Key: logKey, Body: gzipSync(`${at} etcd last words\n`) });
    const Body = JSON.stringify([{ at, kind: "machine", text: "started" }]);
    for (const Key of eventKeys) await s3.putObject({ Bucket, Key, Body });
  }
  const listKeys = async () => (await s3.listObjectsV2({ Bucket })).Contents?.map(({ Key }) => Key);
  return { bucket: Bucket, KeyId, listKeys };
}

const names = buildPhysicalNames("shop", region);
const own = await createKeptBucket(names.bucket(labAccountId), region, "own");
const copies = [
  await createKeptBucket(names.bucketCopy(labAccountId, "eu-west-1"), "eu-west-1", "copy"),
  // The bucket of `backup.copyTo` may have any name. Zurich is an opt-in region.
  await createKeptBucket("etcd-locked-copy-1a2b3c4", "eu-central-2", "copy"),
];

async function run(line: string, variables: object = {}) {
  const cwd = mkdtempSync(join(lab.folder, "empty-"));
  const env = {
    PATH: cwd,
    HOME: cwd,
    AWS_ENDPOINT_URL: endpoint,
    AWS_EC2_METADATA_DISABLED: "true",
    AWS_ACCESS_KEY_ID: labAdminCredentials.accessKeyId,
    AWS_SECRET_ACCESS_KEY: labAdminCredentials.secretAccessKey,
    ...variables,
  };
  const place = { cwd, env, extendEnv: false };
  const ran = await callCli(line.split(" "), place);
  return { answer: { code: ran.exitCode, stdout: ran.stdout, stderr: ran.stderr }, cwd };
}

const type = async (line: string, variables?: object) => (await run(line, variables)).answer;

const table = [
  "TAKEN                 GENERATION  REVISION  SIZE  REASON      KEY",
  `2026-01-02T03:04:02Z  1           2         10 B  release-42  ${named}`,
  `2026-01-02T03:04:01Z  1           1         10 B  -           ${imported}`,
].join("\n");
const [logs, events] = ["logs m3 --until 2026-01-02T03:00:00Z", "events --since 2026-01-02T02:00Z"];

for (const { bucket, listKeys } of [own, ...copies]) {
  test(`${bucket} is listed and downloaded with no region or a wrong one, and is not written`, async () => {
    const before = await listKeys();
    for (const shell of [{}, { AWS_REGION: "ap-south-1" }]) {
      const listing = await type(`backup list --from ${bucket}`, shell);
      assert.deepEqual(listing, { code: 0, stdout: table, stderr: "" });
      const { answer, cwd } = await run(`backup download --from s3://${bucket}/`, shell);
      assert.equal(answer.code, 0, answer.stderr);
      assert.equal(readFileSync(join(cwd, answer.stdout), "utf8"), content);
    }
    assert.deepEqual(await listKeys(), before);
  });
}

test("a destroyed cluster's logs and events are shown", async () => {
  const shell = { AWS_REGION: "ap-south-1" };
  const shown = await type(`${logs} --from ${own.bucket}`, shell);
  const lines = "-- Machine i-0a --\n2026-01-02T03:00:00+00:00 last words";
  assert.deepEqual([shown.code, shown.stdout], [0, lines]);
  const listed = await type(`${events} --json --from ${own.bucket}`, shell);
  const event = { at, kind: "machine", text: "started", by: "m3" };
  assert.deepEqual(JSON.parse(listed.stdout), {
    cluster: null,
    // The two objects are alike, as after a repeated upload.
    events: [event],
    problems: [],
  });
});

test("a copy says that it has no logs and no events", async () => {
  const bucket = copies[0]?.bucket ?? "";
  for (const line of ["logs m1", "events"]) {
    const { code, stdout, stderr } = await type(`${line} --from ${bucket}`);
    assert.deepEqual(
      { code, stdout, last: stderr.split("\n").at(-1) },
      {
        code: 1,
        stdout: "",
        last: `etcd-cluster: ${bucket} has no ${line.split(" ")[0]}. A copy in another region or account never has any: name the cluster's own bucket, which has them until they expire`,
      },
    );
  }
});

test("with --cluster and --region, the refusal names the bucket, and --from works", async () => {
  const before = await own.listKeys();
  for (const line of ["backup list", "backup download", logs, events]) {
    const selected = `--cluster shop --region ${region} ${line}`;
    const { code, stderr } = await type(selected);
    assert.deepEqual([code, stderr.split(" work with ")[1]], [1, `--from ${own.bucket}`]);
    assert.equal((await type(`${selected} --from ${own.bucket}`)).code, 0, line);
  }
  assert.deepEqual(await own.listKeys(), before);
});

test("a viewer gets the list without the reasons", async () => {
  const scope = { partition: "aws", accountId: labAccountId, region, cluster: "shop" };
  const bucketArn = `arn:aws:s3:::${own.bucket}`;
  const policy = JSON.stringify(buildViewerPolicy({ ...scope, bucketArn, keyArn: own.KeyId }));
  const viewer = await createRoleSession(aws, "viewer", policy);
  assert.deepEqual(await type(`backup list --from ${own.bucket}`, viewer), {
    code: 0,
    stdout: table.replace("REASON    ", "REASON").replace(/release-42|- {9}/g, "?     "),
    stderr: `reasons are left out: they need the right to read backups, as in operatorPolicy (s3://${own.bucket}/${named}: S3 answered a HEAD request with status 403)`,
  });
  const { stderr } = await type(`backup download --from ${own.bucket}`, viewer);
  assert.match(stderr, /: AccessDenied: .*s3:GetObject/);
  assert.doesNotMatch(stderr, /Remedy/);
});

test("all four commands name a key that cannot be used, and its remedy", async () => {
  const { bucket, KeyId } = await createKeptBucket("keyless", region, "own");
  const assertRemedy = async (remedy: string, variables?: object): Promise<void> => {
    for (const line of ["backup list", "backup download", logs, events]) {
      const { code, stderr } = await type(`${line} --from ${bucket}`, variables);
      assert.deepEqual([code, stderr.split(" Remedy: ").slice(1)], [1, [remedy]], stderr);
    }
  };
  const kms = (verb: string): string => `\`aws kms ${verb} --key-id ${KeyId} --region ${region}\``;

  const Statement = [{ Effect: "Allow", Action: "s3:*", Resource: "*" }];
  const policy = JSON.stringify({ Version: "2012-10-17", Statement });
  await assertRemedy(
    `get kms:Decrypt on its key ${KeyId}, in your policy and in the key's. If ${kms("describe-key")} does not find that key, it is deleted: use a copy of the bucket in another region or account`,
    await createRoleSession(aws, "only-s3", policy),
  );
  await aws.kms.scheduleKeyDeletion({ KeyId, PendingWindowInDays: 7 });
  await assertRemedy(
    `if that key is pending deletion, run ${kms("cancel-key-deletion")}, then ${kms("enable-key")}`,
  );
  await aws.kms.cancelKeyDeletion({ KeyId });
  await assertRemedy(`run ${kms("enable-key")} for that key`);
  await aws.kms.enableKey({ KeyId });
  assert.equal((await type(`backup download --from ${bucket}`)).code, 0);
});

test("a bucket that does not exist is named", async () => {
  for (const line of ["backup list", "backup download", logs, events]) {
    const { code, stderr } = await type(`${line} --from absent`);
    assert.equal(code, 1);
    assert.match(stderr, /^etcd-cluster: s3:\/\/absent\b.*: The specified bucket does not exist$/m);
  }
});
