/** Tests that `backup download` leaves a verified file, or none. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough, Readable } from "node:stream";
import { test, type TestContext } from "node:test";
import { S3Client } from "@aws-sdk/client-s3";
import { saveVerifiedBackup } from "../../../../scripts/cli/commands/backupDownload.ts";
import { until } from "../../../support/poll.ts";

const key = `backups/m1/x-${createHash("sha256").update("all keys").digest("hex")}.db`;

function setUp(t: TestContext, ...bodies: (Iterable<string> | Readable)[]) {
  const folder = mkdtempSync(join(tmpdir(), "etcd-download-"));
  t.after(() => {
    rmSync(folder, { recursive: true });
  });
  const send = () => Promise.resolve({ Body: Readable.from(bodies.shift() ?? []) });
  const client = Object.assign(new S3Client({ region: "eu-central-1" }), { send });
  const file = join(folder, "copy.db");
  return { folder, file, save: () => saveVerifiedBackup(client, "bucket", key, file) };
}

test("the file is private, and is never overwritten", async (t) => {
  const { folder, file, save } = setUp(t, ["all ", "keys"]);
  await save();
  await assert.rejects(save(), /copy\.db exists/);
  assert.deepEqual(
    [readdirSync(folder), readFileSync(file, "utf8"), statSync(file).mode & 0o777],
    [["copy.db"], "all keys", 0o600],
  );
});

test("of two downloads to one name, the first to finish saves it", async (t) => {
  const [slow, slower] = [new PassThrough(), new PassThrough()];
  const { folder, file, save } = setUp(t, slow, slower);
  const first = save();
  await until("the first has begun", () => slow.listenerCount("readable") > 0, 5);
  const second = assert.rejects(save(), /copy\.db exists/);
  await until("the second has begun", () => slower.listenerCount("readable") > 0, 5);
  slow.end("all keys");
  await first.finally(() => slower.end("all keys"));
  await second;
  assert.deepEqual([readdirSync(folder), readFileSync(file, "utf8")], [["copy.db"], "all keys"]);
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
