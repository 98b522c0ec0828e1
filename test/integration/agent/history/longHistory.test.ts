/**
 * Tests `history` and the search for a moment in a bucket with a month of log, at one object a
 * second. A real etcd replays it.
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, it } from "node:test";
import { buildBackupKey } from "../../../../components/contract/stored/backupKey.ts";
import { Bucket } from "../../../../scripts/agent/adapters/aws/s3.ts";
import { buildArchiveKey } from "../../../../scripts/agent/cluster/archiveKey.ts";
import type { BackupInfo } from "../../../../scripts/agent/cluster/backupKey.ts";
import { buildLeaderReportKey } from "../../../../scripts/agent/cluster/leaderReports.ts";
import { listKeyChanges } from "../../../../scripts/agent/history/keyChanges.ts";
import type { HistoryWorkDir } from "../../../../scripts/agent/history/laterDatabase.ts";
import type { ClusterRoster } from "../../../../scripts/agent/history/logWindow.ts";
import { findRestorePoint } from "../../../../scripts/agent/history/restorePoint.ts";
import { allocateRoster } from "../../../support/etcd/addresses.ts";
import { EtcdProcesses } from "../../../support/etcd/etcdProcesses.ts";
import { FakeS3 } from "../../../support/agent/fakeS3.ts";
import { encodeOnePut, putBackup } from "../../../support/agent/archiveSupport.ts";
import { ensureDefaultEtcd } from "../../../support/etcd/etcdPrograms.ts";
import { beforeRelease } from "../../../support/repetitions.ts";

const folder = mkdtempSync(join(tmpdir(), "etcd-long-history-"));
const cluster = { generation: 1, roster: allocateRoster("m1") };
const [hour, day] = [3600, 86_400];
/**
 * Entry n is written at second n. The one backup that can be restored ends with this entry, at
 * revision 2.
 */
const start = 3_000_000;
const timeOf = (index: number): number => Date.parse("2026-01-01T00:00:00Z") + 1000 * index;
const sha256Of = (bytes: Buffer): string => createHash("sha256").update(bytes).digest("hex");
let etcdFolder: string;
let real: { readonly backup: BackupInfo; readonly bytes: Buffer };

before(async () => {
  etcdFolder = await ensureDefaultEtcd();
  const etcd = new EtcdProcesses(join(folder, "etcd"), etcdFolder);
  try {
    const [only] = await etcd.form(["m1"]);
    assert.ok(only !== undefined);
    await etcd.put(only, "first", "1");
    const s3 = new FakeS3();
    const backup = await putBackup(etcd, only, 1, s3);
    // The database of an old cluster: its last entry is a large number. A snapshot ends with its
    // hash.
    const database = Buffer.from(s3.objects.get(backup.key) ?? "").subarray(0, -32);
    const name = "consistent_index";
    for (let at = database.indexOf(name); at >= 0; at = database.indexOf(name, at + 1)) {
      database.writeBigUInt64BE(BigInt(start), at + name.length);
    }
    const bytes = Buffer.concat([database, Buffer.from(sha256Of(database), "hex")]);
    real = { backup, bytes };
  } finally {
    await etcd.end();
  }
});
after(() => {
  rmSync(folder, { recursive: true, force: true });
});

/** Asks a bucket that has the entries from `first` to `last`, and a backup every two hours. */
async function asked<Question, Answer>(
  [first, last]: readonly [number, number],
  ask: (...args: [Bucket, ClusterRoster, Question, HistoryWorkDir]) => Promise<Answer>,
  question: Question,
  committed = timeOf,
): Promise<{ answer: Answer; requests: number; roomFor: number[] }> {
  const s3 = new FakeS3();
  const { term } = real.backup.rank;
  const rank = (index: number) => ({ generation: 1, term, index });
  s3.objects.set(
    buildLeaderReportKey({ member: "m1", generation: 1, term, leader: "m1" }),
    Buffer.of(),
  );
  for (let index = start % (2 * hour); index <= last; index += 2 * hour) {
    if (index < first - 1) continue;
    const bytes = index === start ? real.bytes : Buffer.from("never read");
    const revision = Math.max(1, 2 + index - start);
    const backup = { member: "m1", rank: rank(index), revision, takenAt: timeOf(index) };
    s3.objects.set(buildBackupKey({ ...backup, sha256: sha256Of(bytes) }), bytes);
  }
  // The bucket finds an object by a binary search, which visits the same places again and again.
  const made = new Map<number, readonly [string, Buffer]>();
  s3.series = {
    length: last - first + 1,
    at: (place) => {
      const known = made.get(place);
      if (known !== undefined) return known;
      const index = first + place;
      const bytes = encodeOnePut(term, index);
      const object = {
        member: "m1",
        rank: rank(index),
        first: index,
        committedAt: committed(index),
      };
      const key = buildArchiveKey({ ...object, sha256: sha256Of(bytes), isRecent: true });
      made.set(place, [key, bytes]);
      return [key, bytes];
    },
  };
  await s3.start();
  try {
    const { bucket } = s3;
    const roomFor: number[] = [];
    const checkRoom = (_: unknown, logBytes: number) =>
      Promise.resolve(void roomFor.push(logBytes));
    const workshop = { folder, etcdFolder, log: () => undefined, checkRoom };
    const answer = await ask(bucket, cluster, question, workshop);
    return { answer, requests: s3.requests, roomFor };
  } finally {
    await s3.stop();
  }
}

const now = start + hour + 60;
const lastDays = (days: number): [number, number] => [now - days * day + 1, now];

it(
  "the history of the last hour is the same after a month as after a day, for as many requests",
  beforeRelease,
  async (t) => {
    const question = { since: timeOf(now - hour), prefix: "key-7", values: false };
    const young = await asked(lastDays(1), listKeyChanges, question);
    const old = await asked(lastDays(30), listKeyChanges, question);
    t.diagnostic(`requests: ${young.requests} after a day, ${old.requests} after a month`);
    const changes = Array.from({ length: hour + 1 }, (_, place) => now - hour + place)
      .filter((index) => `key-${index % 1000}`.startsWith("key-7"))
      .map((index) => ({
        revision: 2 + index - start,
        at: timeOf(index),
        // These objects do not say when their entries began, so only the backup bounds that.
        earliestAt: timeOf(start),
        kind: "put",
        key: `key-${index % 1000}`,
      }));
    assert.deepEqual(young.answer, { changes, omitted: 0, missing: [], until: timeOf(now) });
    assert.deepEqual(old, young);
  },
);

it(
  "so is a moment five minutes ago, with an exact count of what is lost",
  beforeRelease,
  async (t) => {
    const days = (count: number): [number, number] => [start + 600 - count * day + 1, start + 600];
    const question = { at: timeOf(start + 300) };
    const young = await asked(days(1), findRestorePoint, question);
    const old = await asked(days(30), findRestorePoint, question);
    t.diagnostic(`requests: ${young.requests} after a day, ${old.requests} after a month`);
    assert.deepEqual(young.answer.lost, {
      revisions: 300,
      keys: 300,
      since: timeOf(start + 301),
      generations: 0,
      isMore: false,
      entries: 300,
    });
    assert.deepEqual(old, young);
  },
);

for (const question of [{ at: timeOf(start + 60) }, { beforeRevision: 63 }]) {
  it(
    `a moment a month ago needs no more log than one a day ago: ${Object.keys(question).join()}`,
    beforeRelease,
    async (t) => {
      const young = await asked([start + 1, start + day + 100], findRestorePoint, question);
      const old = await asked([start + 1, start + 30 * day + 100], findRestorePoint, question);
      t.diagnostic(`requests: ${young.requests} for a day, ${old.requests} for a month`);
      assert.deepEqual([old.answer.upTo, old.answer.revision], [start + 60, 62]);
      assert.deepEqual(old.answer, {
        ...young.answer,
        lost: {
          revisions: 30 * day - 60,
          keys: "at" in question ? 600 : 617,
          since: timeOf(start + 61),
          generations: 0,
          isMore: true,
          entries: 30 * day + 40,
        },
      });
      assert.equal(old.requests, young.requests);
      // The log that is read counts in the check for room, and no other.
      const read = "at" in question ? 660 : 677;
      const sizes = Array.from({ length: read }, (_, n) => encodeOnePut(2, start + 1 + n).length);
      assert.deepEqual(old.roomFor, [sizes.reduce((sum, bytes) => sum + bytes)]);
    },
  );
}

it("a loss is not given as exact when the reading ends with a page of the listing", async () => {
  const everyTwoSeconds = (index: number): number => timeOf(2 * index - start);
  const question = { at: everyTwoSeconds(start + 500) };
  const { answer } = await asked(
    [start + 1, start + 1800],
    findRestorePoint,
    question,
    everyTwoSeconds,
  );
  assert.deepEqual(answer.lost, {
    revisions: 500,
    keys: 500,
    since: everyTwoSeconds(start + 501),
    generations: 0,
    isMore: true,
    entries: 1300,
  });
});
