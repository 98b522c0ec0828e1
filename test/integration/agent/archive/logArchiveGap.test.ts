/** Tests the upload of the log after etcd has deleted entries that never reached the bucket. */

import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { uploadLogArchive } from "../../../../scripts/agent/archive/upload.ts";
import { parseArchiveKey } from "../../../../scripts/agent/cluster/archiveKey.ts";
import { buildLeaderReportKey } from "../../../../scripts/agent/cluster/leaderReports.ts";
import { EtcdProcesses } from "../../../support/etcd/etcdProcesses.ts";
import { FakeS3 } from "../../../support/agent/fakeS3.ts";
import { putBackup, queryStatusWithRetry } from "../../../support/agent/archiveSupport.ts";
import { ensureDefaultEtcd } from "../../../support/etcd/etcdPrograms.ts";
import { until } from "../../../support/poll.ts";

it("the log does not count as current until a backup covers the gap", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "etcd-gap-"));
  const programs = await ensureDefaultEtcd();
  const etcd = new EtcdProcesses(folder, programs);
  const s3 = new FakeS3();
  await s3.start();
  let ending = new AbortController();
  t.after(async () => {
    ending.abort();
    await etcd.end();
    await s3.stop();
    rmSync(folder, { recursive: true });
  });
  const [m1] = await etcd.form(["m1"], ["--max-wals", "1", "--snapshot-count", "10"]);
  assert.ok(m1 !== undefined);
  const term = Number((await queryStatusWithRetry(etcd, m1)).raftTerm);
  s3.objects.set(
    buildLeaderReportKey({ member: "m1", generation: 1, term, leader: "m1" }),
    Buffer.of(),
  );
  await putBackup(etcd, m1, 1, s3);
  const logFolder = join(m1.data, "member", "wal");
  let reachedAt = 0;
  let gapSince: number | undefined;
  let isGapLost: boolean | undefined;
  const upload = async (): Promise<void> =>
    uploadLogArchive({
      member: "m1",
      generation: 1,
      roster: ["m1"],
      bucket: s3.bucket,
      seconds: 1,
      logFolder,
      status: () => queryStatusWithRetry(etcd, m1),
      say: () => undefined,
      signal: ending.signal,
      reached: (at) => Promise.resolve(void (reachedAt = at)),
      gap: (...gap) => Promise.resolve(void ([gapSince, isGapLost] = gap)),
    });
  const seconds = () =>
    s3.puts.flatMap((key) => parseArchiveKey(key) ?? []).filter(({ isRecent }) => isRecent);
  const writeAndWait = async (): Promise<void> => {
    await etcd.put(m1, "key", "value");
    const { raftAppliedIndex } = await queryStatusWithRetry(etcd, m1);
    await until(
      "the write is uploaded",
      () => seconds().some(({ rank }) => rank.index >= raftAppliedIndex),
      120,
      50,
    );
  };

  let uploading = upload();
  await writeAndWait();
  ending.abort();
  await uploading;
  const before = { reachedAt, committedAt: seconds().at(-1)?.committedAt };

  // S3 is away, and etcd begins another file of its log and deletes the first.
  const large = { request_put: { key: "AA==", value: Buffer.alloc(1_000_000).toString("base64") } };
  // The branch is not taken, so the database stays small.
  for (let n = 0; n < 80; n += 1) await etcd.call(m1, "kv/txn", { failure: [large] });
  await until(
    "etcd deletes its first log",
    () => readdirSync(logFolder).every((name) => !name.startsWith("0000000000000000-")),
    120,
    50,
  );

  ending = new AbortController();
  uploading = upload();
  // The second write is uploaded after the first one's turn has ended.
  await writeAndWait();
  await writeAndWait();
  assert.deepEqual({ reachedAt, committedAt: gapSince }, before);
  assert.equal(isGapLost, true);

  const { takenAt } = await putBackup(etcd, m1, 1, s3);
  await until("the log is current again", () => reachedAt > takenAt, 120, 50);
  assert.equal(gapSince, undefined);
  ending.abort();
  await uploading;
});
