/** Tests how `backup list` reads the reasons of many backups. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { S3Client, type HeadObjectCommand } from "@aws-sdk/client-s3";
import { readBackupReasons } from "../../../../scripts/cli/aws/backupReasons.ts";

/** Each answer is a backup's stored reason, or the status with which S3 refuses it. */
async function read(answers: readonly (string | number | undefined)[]) {
  const calls = { all: 0, open: 0, mostOpen: 0 };
  const send = async ({ input }: HeadObjectCommand) => {
    calls.all += 1;
    calls.mostOpen = Math.max(calls.mostOpen, ++calls.open);
    await setImmediate();
    calls.open -= 1;
    const reason = answers[Number(input.Key)];
    if (typeof reason !== "number") return { Metadata: reason === undefined ? {} : { reason } };
    throw Object.assign(new Error("UnknownError"), { $metadata: { httpStatusCode: reason } });
  };
  const client = Object.assign(new S3Client({ region: "eu-central-1" }), { send });
  const keys = answers.map((_, place) => String(place));
  const { reasons, problem } = await readBackupReasons(client, "b", keys, () => undefined);
  return { reasons: keys.map((key) => reasons.get(key)), problem, calls };
}

test("thousands of reasons are read 32 at a time", async () => {
  const stored = Array.from({ length: 3000 }, (_, place) => `release-${place}`);
  const { reasons, calls } = await read(stored);
  assert.deepEqual([reasons, calls.all, calls.mostOpen], [stored, 3000, 32]);
});

test("a viewer is denied once, however many backups there are", async () => {
  assert.equal((await read(Array<number>(3000).fill(403))).calls.all, 1);
});

test("a backup that has expired meanwhile hides no other, and another failure is named", async () => {
  const { reasons, problem } = await read([404, "asked", undefined, 503]);
  assert.deepEqual(reasons, [undefined, "asked", null, undefined]);
  assert.equal(problem, "s3://b/3: S3 answered a HEAD request with status 503");
});

test("text that is no reason is not shown", async () => {
  const forged = ["\u001b[2J", "asked  backups/m1/other.db", "a\n", "a".repeat(33), "", "-"];
  assert.deepEqual((await read(forged)).reasons, Array<string>(6).fill("(invalid)"));
});
