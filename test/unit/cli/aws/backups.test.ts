/** Tests how the commands read a backup's key. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { parseListedBackup } from "../../../../scripts/cli/aws/backups.ts";

test("a key is listed as it is spelt, even with values that an agent rejects", () => {
  const position = "g000000-t0000000002-i9999999999999999";
  const key = `backups/m1/${position}-r0000000000000017-20260231T250000Z-${"a".repeat(64)}.db`;
  assert.deepEqual(parseListedBackup(key), {
    key,
    member: "m1",
    generation: 0,
    position,
    revision: 17,
    takenAt: "2026-02-31T25:00:00Z",
  });
  assert.equal(parseListedBackup(`${key}x`), undefined);
});
