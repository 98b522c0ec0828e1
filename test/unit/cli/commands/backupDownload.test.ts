/** Tests that `backup download` leaves a verified file, or none. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { test, type TestContext } from "node:test";
import { S3Client } from "@aws-sdk/client-s3";
import { saveVerifiedBackup } from "../../../../scripts/cli/commands/backupDownload.ts";

const key = `backups/m1/x-${createHash("sha256").update("all keys").digest("hex")}.db`;

function setUp(t: TestContext, body: Iterable<string>) {
  const folder = mkdtempSync(join(tmpdir(), "etcd-download-"));
  t.after(() => {
    rmSync(folder, { recursive: true });
  });
  const send = () => Promise.resolve({ Body: Readable.from(body) });
  const client = Object.assign(new S3Client({ region: "eu-central-1" }), { send });
  const file = join(folder, "copy.db");
  return { folder, file, save: () => saveVerifiedBackup(client, "bucket", key, file) };
}

test("the file is private, replaces what Ctrl-C left, and is never overwritten", async (t) => {
  const { folder, file, save } = setUp(t, ["all ", "keys"]);
  writeFileSync(`${file}.partial`, "al", { mode: 0o644 });
  await save();
  await assert.rejects(save(), /copy\.db exists/);
  assert.deepEqual(
    [readdirSync(folder), readFileSync(file, "utf8"), statSync(file).mode & 0o777],
    [["copy.db"], "all keys", 0o600],
  );
});

function* breakOff() {
  yield "all ";
  throw new Error("connection reset");
}

for (const [body, message] of [
  [["all kexs"], /is damaged/],
  [breakOff(), /connection reset/],
] as const) {
  test(`no file is left after ${message.source}`, async (t) => {
    const { folder, save } = setUp(t, body);
    await assert.rejects(save(), message);
    assert.deepEqual(readdirSync(folder), []);
  });
}
