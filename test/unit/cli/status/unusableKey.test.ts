/** Tests what the commands say while the bucket's KMS key is pending deletion. */

import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { bucketKeys } from "../../../../components/contract/names/storage.ts";
import { buildEventObjectKey } from "../../../../components/contract/stored/events.ts";
import { readRecordSummary } from "../../../../scripts/cli/aws/backups.ts";
import { readClusterEvents } from "../../../../scripts/cli/aws/events.ts";
import { saveVerifiedBackup } from "../../../../scripts/cli/commands/backupDownload.ts";
import { fakeKeyArn, FakeS3 } from "../../../support/agent/fakeS3.ts";

const s3 = new FakeS3();
s3.keyState = "PendingDeletion";
before(async () => s3.start());
after(async () => s3.stop());

const describeRead = (key: string): string =>
  `s3://bucket/${key} cannot be read: KMS.KMSInvalidStateException: ${fakeKeyArn} is pending deletion. Remedy: if that key is pending deletion, run \`aws kms cancel-key-deletion\`, then \`aws kms enable-key\``;

test("the record, with which `status` and `backup list` begin, names the key", async () => {
  s3.put(bucketKeys.record, "{}");
  await assert.rejects(readRecordSummary(s3.client, "bucket"), {
    message: describeRead(bucketKeys.record),
  });
});

test("`backup download` names the key, and does not call the backup damaged", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "etcd-download-"));
  t.after(() => {
    rmSync(folder, { recursive: true });
  });
  const key = "backups/m1/newest.db";
  s3.put(key, "all keys");
  await assert.rejects(saveVerifiedBackup(s3.client, "bucket", key, join(folder, "copy.db")), {
    message: describeRead(key),
  });
  assert.deepEqual(readdirSync(folder), []);
});

test("`events` says why it cannot read an object", async () => {
  const key = buildEventObjectKey("m1", Date.now(), "0a1b2c3d");
  s3.put(key, "[]");
  assert.deepEqual(await readClusterEvents(s3.client, "bucket", 0), {
    events: [],
    problems: [describeRead(key)],
  });
});
