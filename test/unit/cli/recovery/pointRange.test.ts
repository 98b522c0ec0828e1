/** Tests how much of another cluster's log is listed and copied for a restore point. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { buildBackupKey } from "../../../../components/contract/stored/backupKey.ts";
import {
  buildPastPointTest,
  countLogToCopy,
  selectLogAfterBackup,
  splitBackupsAtPoint,
  type StoredLogObject,
} from "../../../../scripts/cli/recovery/pointRange.ts";

/** The cluster makes one entry and one revision a second. */
const storeBackup = (second: number, generation = 1) => ({
  key: buildBackupKey({
    member: "m1",
    rank: { generation, term: 2, index: second },
    revision: second,
    takenAt: 1000 * second,
    sha256: "a".repeat(64),
  }),
  bytes: 1,
  modifiedAt: 0,
});

const storeLog = (first: number, index = first, bytes = 100): StoredLogObject => ({
  key: `${first}-${index}`,
  member: "m1",
  rank: { generation: 1, term: 2, index },
  first,
  committedAt: 1000 * index,
  sha256: "",
  isRecent: first === index,
  bytes,
  modifiedAt: 0,
});

const stored = [storeBackup(10), storeBackup(9000), storeBackup(100), storeBackup(5, 2)];
const { earlier, later } = splitBackupsAtPoint(stored, 1, { at: 500_000 });
const [backup = assert.fail()] = earlier;
const listSeconds = (bytes?: number): StoredLogObject[] =>
  Array.from({ length: 10_000 }, (_, place) => storeLog(101 + place, 101 + place, bytes));

test("the backups are split at the point, without those of a generation that has not begun", () => {
  assert.deepEqual(
    [earlier, later].map((side) => side.map(({ revision }) => revision)),
    [[100, 10], [9000]],
  );
});

test("the log is copied up to the point, and at most 600 objects or 8 MiB further", () => {
  assert.equal(countLogToCopy(backup, later, listSeconds(), { at: 500_000 }), 400 + 600);
  assert.equal(countLogToCopy(backup, later, listSeconds(2 ** 20), { at: 500_000 }), 400 + 8);
  assert.equal(countLogToCopy(backup, later, listSeconds(), { beforeRevision: 500 }), 500 + 600);
  assert.equal(countLogToCopy(backup, later, listSeconds(), { beforeRevision: 8999 }), 8900 + 600);
});

test("the log is listed to ten minutes after a time, or a little past the next backup", () => {
  const log = listSeconds();
  assert.equal(log.find(buildPastPointTest(backup, later, { at: 500_000 }))?.first, 1101);
  assert.equal(log.find(buildPastPointTest(backup, later, { beforeRevision: 500 }))?.first, 9601);
});

test("one-minute objects are taken only where the seconds have expired", () => {
  const minutes = [storeLog(41, 100), storeLog(90, 102), storeLog(103, 160)];
  const select = (...seconds: number[]): string[] =>
    selectLogAfterBackup(backup, [...minutes, ...seconds.map((each) => storeLog(each))]).map(
      ({ key }) => key,
    );
  assert.deepEqual(select(100, 101, 102), ["101-101", "102-102"]);
  assert.deepEqual(select(103), ["90-102", "103-103"]);
  assert.deepEqual(select(), ["90-102", "103-160"]);
});
