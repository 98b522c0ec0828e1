/** Tests what a restore's plan says about the data on the volumes. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { describeLogCut, type LogCut } from "../../../../scripts/cli/recovery/badEntry.ts";
import type { MemberRestoreReport } from "../../../../scripts/cli/recovery/plan.ts";
import { describeRestorePoint } from "../../../../scripts/cli/recovery/restorePoint.ts";
import { describeLogBeyondBucket } from "../../../../scripts/cli/recovery/volumes.ts";

type Volume = [index: number, applied?: number, etcdVersion?: string] | "silent";

const report = (volumes: Volume[]) =>
  volumes.map((volume, at) => {
    const [index, applied = 0, etcdVersion] = volume;
    const known = { log: { generation: 1, term: 2, index, applied }, etcdVersion };
    return { name: `m${at + 1}`, survey: volume === "silent" ? volume : known };
  }) as MemberRestoreReport[];

function planMoment(...volumes: Volume[]) {
  const lost = { revisions: 0, keys: 0, generations: 0, isMore: false, entries: 1 };
  const point = { cluster: "dev", copy: "b", upTo: 99, revision: 50, generation: 1, lost };
  const beyond = describeLogBeyondBucket(report(volumes), point);
  return describeRestorePoint(point, undefined, beyond).split("\n").slice(1);
}

test("a plan loses 0 revisions only if a majority of the volumes has no more than the bucket", () => {
  const atLeast = "lost: at least 0 revisions, which changed at least 0 keys";
  assert.deepEqual(planMoment([100], [98], "silent"), ["lost: 0 revisions, which changed 0 keys"]);
  assert.deepEqual(planMoment([100], [107], [103]), [
    atLeast,
    "lost: 7 log entries that the volume of m2 has and the bucket lacks, each one revision at most",
  ]);
  assert.deepEqual(planMoment([100], "silent", "silent"), [
    atLeast,
    "not known: how much more of generation 1 the volumes hold than the bucket",
  ]);
});

function planCut(bucketIndex: number, ...volumes: Volume[]) {
  const inBucket = { name: "backups/b", rank: { generation: 1, term: 2, index: bucketIndex } };
  const cut: LogCut = {
    holder: "m1",
    generation: 1,
    index: 100,
    lastIndex: 104,
    cause: "boom",
    inBucket,
  };
  return describeLogCut(report(volumes), cut).split("\n");
}

test("a cut names what it leaves out, and whoever shows any of that as applied", () => {
  assert.deepEqual(planCut(99, [104, 99]), [
    "restores the log of m1 up to entry 99, because etcd crashes on entry 100: boom",
    "left out: that entry, and the 4 after it",
    "lost: nothing that a member, a backup or the log archive shows as applied",
  ]);
  assert.deepEqual(planCut(100, [104, 99], [103, 102], "silent").slice(2), [
    "lost: writes that may have been acknowledged: m2 has applied entries 100 to 102; --copy m2 keeps them",
    "lost: writes that may have been acknowledged: backups/b in the bucket has entries 100 to 100",
    "not known: whether m3 has applied entry 100 or a later one",
  ]);
});

test("with mixed versions, a cut advises going back", () => {
  const last = planCut(99, [104, 99, "3.7.4"], [104, 99, "3.6.17"]).at(-1);
  assert.match(last ?? "", /^WARNING: the members run etcd 3.7.4 and 3.6.17, .* Go back instead/);
});
