/** Tests imports and downloads between regions, against the lab's S3. */

import assert from "node:assert/strict";
import { createHash, randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import type { BucketLocationConstraint, S3 } from "@aws-sdk/client-s3";
import { bucketKeys } from "../../../components/contract/names/storage.ts";
import { createBucketClient } from "../../../scripts/cli/aws/bucketClient.ts";
import { runBackupDownloadCommand } from "../../../scripts/cli/commands/backupDownload.ts";
import { runBackupListCommand } from "../../../scripts/cli/commands/backupList.ts";
import {
  copyImportObjects,
  findImportObjects,
} from "../../../scripts/cli/recovery/otherCluster.ts";
import { commandContext } from "../../../scripts/cli/stack/context.ts";
import { createRoleSession } from "../../support/lab/deployRoles.ts";
import { createAwsClients, startTestLab } from "../../support/lab/frontSupport.ts";
import { allRepetitions } from "../../support/repetitions.ts";

const lab = await startTestLab();
after(() => lab.stop());
const { endpoint } = lab.lab;

const content = "a snapshot";
const hash = createHash("sha256").update(content).digest("hex");
const backup = `backups/m1/g000001-t0000000002-i0000000000000010-r0000000000000007-20260102T030405Z-${hash}.db`;
const logObject = `journal/m1/g000001-t0000000002-i0000000000000011-n00000001-20260102T030405000Z-${hash}.log`;

const connectAsAdmin = (region: string): S3 => createAwsClients(endpoint, undefined, region).s3;

/** Gives the bucket's cluster a new uid, so that the next import finds no earlier copies. */
async function putNewRecord(Bucket: string, region: string): Promise<string> {
  const record = { clusterUid: randomUUID(), generation: 1, source: { kind: "new" } };
  const Body = JSON.stringify(record);
  await connectAsAdmin(region).putObject({ Bucket, Key: bucketKeys.record, Body });
  return record.clusterUid;
}

async function createClusterBucket(role: "old" | "new", region: string): Promise<string> {
  const [s3, Bucket] = [connectAsAdmin(region), `${role}-${randomUUID()}`];
  const LocationConstraint = region as BucketLocationConstraint;
  const place = region === "us-east-1" ? {} : { CreateBucketConfiguration: { LocationConstraint } };
  await s3.createBucket({ Bucket, ...place });
  await putNewRecord(Bucket, region);
  for (const Key of [backup, logObject]) await s3.putObject({ Bucket, Key, Body: content });
  return Bucket;
}

// The least that docs/runbooks/restore.md asks for. It does not allow HeadBucket on the new bucket.
const Statement = [
  ["old-*", "s3:GetObject", "s3:ListBucket"],
  ["new-*/control/*", "s3:GetObject"],
  ["new-*/backups/imported/*", "s3:PutObject", "s3:PutObjectTagging"],
].map(([path, ...Action]) => ({ Effect: "Allow", Action, Resource: `arn:aws:s3:::${path}` }));
const policy = JSON.stringify({ Version: "2012-10-17", Statement });
Object.assign(
  process.env,
  await createRoleSession(createAwsClients(endpoint), "importer", policy),
  {
    AWS_ENDPOINT_URL: endpoint,
    AWS_PROFILE: "",
    AWS_MAX_ATTEMPTS: "1",
  },
);

// Zurich, Cape Town and Hong Kong are opt-in regions.
for (const [fromRegion, toRegion] of [
  ["eu-central-2", "eu-central-1"],
  ["eu-central-1", "eu-central-2"],
  ["af-south-1", "ap-east-1"],
  ["us-east-1", "eu-central-1"],
] as const) {
  test(`a cluster in ${toRegion} takes data from ${fromRegion}`, async (t) => {
    const from = await createClusterBucket("old", fromRegion);
    const to = await createClusterBucket("new", toRegion);
    commandContext.target = { region: toRegion };
    const printed = t.mock.method(process.stderr, "write", () => true);

    async function importBackup(bytes = content.length): Promise<void> {
      const prefix = bucketKeys.imported(await putNewRecord(from, fromRegion));
      const found = await findImportObjects({ from, to, key: undefined });
      await copyImportObjects({ ...found, backup: { ...found.backup, bytes } });
      const { Contents } = await connectAsAdmin(toRegion).listObjectsV2({
        Bucket: to,
        Prefix: prefix,
      });
      assert.deepEqual(
        Contents?.map(({ Key }) => Key),
        [backup, bucketKeys.record, logObject].map((key) => prefix + key),
      );
    }

    const runs = allRepetitions ? 20 : 2;
    await t.test(`S3 copies ${runs} of ${runs} imports`, async () => {
      const failures: string[] = [];
      for (let run = 0; run < runs; run += 1)
        await importBackup().catch((error: unknown) => failures.push(String(error)));
      assert.deepEqual(failures, []);
      assert.equal(printed.mock.callCount(), 0);
    });

    await t.test("a backup above 5 GB passes through this machine", () => importBackup(6e9));

    await t.test("its backups are listed and downloaded", async () => {
      commandContext.selection = { region: toRegion };
      const output = join(lab.folder, from);
      assert.equal(await runBackupListCommand(from, false), 0);
      assert.equal(await runBackupDownloadCommand(undefined, { from, output }), 0);
      assert.equal(readFileSync(output, "utf8"), content);
    });
  });
}

test("a bucket's region is found without any right to the bucket", async () => {
  const bucket = await createClusterBucket("new", "eu-central-2");
  for (const region of ["eu-central-1", "eu-central-2"]) {
    commandContext.target = { region };
    assert.equal(await (await createBucketClient(bucket)).config.region(), "eu-central-2");
  }
});

test("a bucket that does not exist is named, with S3's reason", async () => {
  commandContext.target = { region: "eu-central-1" };
  const to = await createClusterBucket("new", "eu-central-1");
  await assert.rejects(findImportObjects({ from: "old-absent", to, key: undefined }), {
    message: `s3://old-absent/${bucketKeys.record} cannot be read: The specified bucket does not exist`,
  });
});
