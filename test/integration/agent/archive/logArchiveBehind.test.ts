/** Tests an upload of the log that is behind when a backup overtakes it. */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { CommitClock } from "../../../../scripts/agent/archive/commitClock.ts";
import { uploadLogArchive } from "../../../../scripts/agent/archive/upload.ts";
import { parseArchiveKey } from "../../../../scripts/agent/cluster/archiveKey.ts";
import { buildLeaderReportKey } from "../../../../scripts/agent/cluster/leaderReports.ts";
import { findGaplessLog } from "../../../../scripts/agent/cluster/logArchive.ts";
import { putBackup, queryStatusWithRetry } from "../../../support/agent/archiveSupport.ts";
import { FakeS3 } from "../../../support/agent/fakeS3.ts";
import { EtcdProcesses } from "../../../support/etcd/etcdProcesses.ts";
import { ensureDefaultEtcd } from "../../../support/etcd/etcdPrograms.ts";
import { until } from "../../../support/poll.ts";

/** An upload that is behind looks for a backup after this long. */
const backupCheckMs = 5000;

it("new writes go first, and the next upload completes the skipped log", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "etcd-behind-"));
  const etcd = new EtcdProcesses(folder, await ensureDefaultEtcd());
  const s3 = new FakeS3();
  await s3.start();
  let ending = new AbortController();
  t.after(async () => {
    ending.abort();
    await etcd.end();
    await s3.stop();
    rmSync(folder, { recursive: true });
  });
  const [m1 = assert.fail()] = await etcd.form(["m1"]);
  const readStatus = () => queryStatusWithRetry(etcd, m1);
  const term = Number((await readStatus()).raftTerm);
  s3.put(buildLeaderReportKey({ member: "m1", generation: 1, term, leader: "m1" }), "");
  const first = await putBackup(etcd, m1, 1, s3);
  const commits = new CommitClock();
  const gaps: (number | undefined)[] = [];
  const upload = (): Promise<void> => {
    ending = new AbortController();
    return uploadLogArchive({
      member: "m1",
      generation: 1,
      roster: ["m1"],
      bucket: s3.bucket,
      seconds: 0.1,
      logFolder: join(m1.data, "member", "wal"),
      status: readStatus,
      commits,
      say: (line) => assert.fail(line),
      signal: ending.signal,
      gap: (since) => Promise.resolve(void gaps.push(since)),
    });
  };
  const listCopy = (ofRecent: boolean) =>
    s3.puts
      .flatMap((key) => parseArchiveKey(key) ?? [])
      .filter(({ isRecent = false }) => isRecent === ofRecent);

  await etcd.put(m1, "before", "the burst");
  let uploading = upload();
  await until("the first pack", () => listCopy(false).length > 0);
  ending.abort();
  await uploading;
  const [archived = assert.fail(), ...others] = listCopy(true);
  assert.deepEqual(others, []);

  // Four objects of log. The branch is not taken, so the database stays small.
  const large = { request_put: { key: "AA==", value: Buffer.alloc(1_000_000).toString("base64") } };
  for (let n = 0; n < 20; n += 1) await etcd.call(m1, "kv/txn", { failure: [large] });
  await etcd.put(m1, "after", "the burst");
  const burstAt = Date.now() + 1000;
  await until("the clock takes another sample", () => Date.now() >= burstAt);
  commits.recordIndex((await readStatus()).raftAppliedIndex, burstAt);

  // The link carries one object until the backup is stored, and the upload ends after two more.
  const create = s3.bucket.create.bind(s3.bucket);
  let [hasBegun, isLinkFree] = [false, false];
  t.mock.method(s3.bucket, "create", async (...args: Parameters<typeof create>) => {
    hasBegun = true;
    await until("the link is free", () => isLinkFree, 60);
    return create(...args);
  });
  s3.stored = () => {
    if (listCopy(true).length === 4) ending.abort();
  };
  gaps.length = 0;
  uploading = upload();
  await until("the upload has begun", () => hasBegun);
  const checkAt = performance.now() + backupCheckMs;
  const second = await putBackup(etcd, m1, 1, s3);
  await etcd.put(m1, "after", "the backup");
  await until("the upload may look for a backup", () => performance.now() > checkAt);
  isLinkFree = true;
  await uploading;
  const [, slow = assert.fail(), fresh, backfilled] = listCopy(true);
  assert.deepEqual(
    [slow.first, fresh?.first, backfilled?.first],
    [archived.rank.index + 1, second.rank.index + 1, slow.rank.index + 1],
  );
  assert.deepEqual([slow.committedAt, backfilled?.committedAt], [burstAt, burstAt]);
  assert.deepEqual(gaps, [archived.committedAt, undefined]);

  s3.stored = undefined;
  uploading = upload();
  const isWhole = (ofRecent: boolean): boolean =>
    findGaplessLog(first.rank, listCopy(ofRecent)).end.index > second.rank.index;
  await until("both copies are whole", () => isWhole(true) && isWhole(false), 30);
  ending.abort();
  await uploading;
  const firsts = listCopy(true).map((object) => object.first);
  assert.deepEqual(firsts, [...new Set(firsts)]);
});
