/** Tests the period that `status` calls restorable. */

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { targetChunkBytes } from "../../../../components/contract/stored/archiveKey.ts";
import { buildBackupKey } from "../../../../components/contract/stored/backupKey.ts";
import { buildArchiveKey } from "../../../../scripts/agent/cluster/archiveKey.ts";
import { readRestorablePeriod } from "../../../../scripts/cli/status/restorablePeriod.ts";
import { FakeS3 } from "../../../support/agent/fakeS3.ts";

const s3 = new FakeS3();
before(() => s3.start());
after(() => s3.stop());

const sha256 = "a".repeat(64);
const full = Buffer.alloc(targetChunkBytes);

/** Entries from one to another, and the second by which they were committed. */
type Upload = [first: number, last: number, second: number, more?: UploadDetails];
type UploadDetails = { isFull?: true; isRecent?: false; member?: string; generation?: number };

/** In seconds, with backups of entries 10, 50 and 100 that were taken by those seconds. */
async function readPeriod(uploads: readonly Upload[]): Promise<number[]> {
  s3.objects.clear();
  for (const [first, index, second, more = {}] of uploads) {
    const { isFull, isRecent = true, member = "m1", generation = 1 } = more;
    const rank = { generation, term: 2, index };
    const object = { member, rank, first, committedAt: 1000 * second, sha256, isRecent };
    s3.objects.set(buildArchiveKey(object), isFull ? full : Buffer.of(0));
  }
  const backups = [100, 50, 10].map((index) => {
    const rank = { generation: 1, term: 2, index };
    return buildBackupKey({ member: "m1", rank, revision: 1, takenAt: 1000 * (index - 1), sha256 });
  });
  const period = await readRestorablePeriod(s3.client, "bucket", ["m1", "m2"], backups);
  return Object.values(period ?? {}).map((at: number) => at / 1000);
}

const isFull = true;
const cases: [name: string, uploads: Upload[], period: number[]][] = [
  ["is the newest backup without a log", [], [100, 100]],
  [
    "runs from the oldest backup that has its log",
    [
      [20, 20, 20],
      [101, 110, 120],
    ],
    [50, 120],
  ],
  [
    "follows packs, and then another leader's seconds",
    [
      [90, 110, 110, { isRecent: false }],
      [111, 120, 120, { member: "m2" }],
    ],
    [100, 120],
  ],
  ["ignores a late upload that the newest backup covers", [[60, 70, 500]], [100, 100]],
  [
    "ends at a gap",
    [
      [101, 110, 110],
      [112, 120, 500],
    ],
    [100, 110],
  ],
  [
    "passes a gap that only the packs have",
    [
      [101, 110, 110],
      [111, 120, 120],
      [111, 120, 120, { isRecent: false }],
    ],
    [100, 120],
  ],
  [
    "does not take the time of full objects, behind which entries wait",
    [
      [101, 110, 110, { isFull }],
      [111, 120, 500, { isFull }],
      [121, 130, 500, { isFull }],
    ],
    [100, 110],
  ],
  ["goes on in a generation without a backup", [[4, 9, 300, { generation: 2 }]], [100, 300]],
];

for (const [name, uploads, period] of cases) {
  test(`the restorable period ${name}`, async () => {
    assert.deepEqual(await readPeriod(uploads), period);
  });
}

test("nothing is restorable without a backup", async () => {
  assert.equal(await readRestorablePeriod(s3.client, "bucket", ["m1"], []), null);
});
