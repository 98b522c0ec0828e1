/** Tests backups, drills and the log archive while the bucket's KMS key cannot be used. */

import { createHash } from "node:crypto";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { bucketKeys } from "../../../../components/contract/names/storage.ts";
import { buildBackupKey } from "../../../../components/contract/stored/backupKey.ts";
import { readClusterRecord } from "../../../../scripts/agent/adapters/aws/recordStore.ts";
import { readWal } from "../../../../scripts/agent/adapters/datadir/wal/log.ts";
import { addArchivedEntries } from "../../../../scripts/agent/archive/download.ts";
import { listArchiveAfter } from "../../../../scripts/agent/archive/list.ts";
import { uploadLogArchive } from "../../../../scripts/agent/archive/upload.ts";
import { findNewestRestorableBackup, listBackups } from "../../../../scripts/agent/backup/store.ts";
import { nextAction } from "../../../../scripts/agent/decisions/member/nextAction.ts";
import { canCheckRecord } from "../../../../scripts/agent/decisions/member/recordCheck.ts";
import { fakeKeyArn, FakeS3 } from "../../../support/agent/fakeS3.ts";
import { facts, live, record } from "../facts.ts";
import { Scratch } from "../walFixture.ts";

const s3 = new FakeS3();
const scratch = new Scratch();
const folder = mkdtempSync(join(tmpdir(), "etcd-key-"));
beforeAll(() => s3.start());
afterAll(async () => {
  scratch.remove();
  rmSync(folder, { recursive: true });
  await s3.stop();
});
beforeEach(() => {
  s3.objects.clear();
  s3.keyState = "Enabled";
});

const sha256 = createHash("sha256").update("all keys").digest("hex");
const buildKey = (index: number): string =>
  buildBackupKey({
    member: "m1",
    rank: { generation: 1, term: 2, index },
    revision: index,
    takenAt: 0,
    sha256,
  });

describe.each([
  [
    "PendingDeletion",
    "KMS.KMSInvalidStateException",
    `${fakeKeyArn} is pending deletion.`,
    "Remedy: if that key is pending deletion, run `aws kms cancel-key-deletion`, then `aws kms enable-key`",
  ],
  [
    "Disabled",
    "KMS.DisabledException",
    `${fakeKeyArn} is disabled.`,
    "Remedy: run `aws kms enable-key` for that key",
  ],
] as const)("a KMS key in the state %s", (state, code, message, remedy) => {
  const describeRead = (key: string): string =>
    `s3://bucket/${key} cannot be read: ${code}: ${message} ${remedy}`;

  it("leaves a serving etcd and the cluster record alone", async () => {
    s3.put(bucketKeys.record, JSON.stringify(record()));
    s3.keyState = state;
    const view = await readClusterRecord(s3.bucket);
    expect(view).toEqual({
      kind: "unreachable",
      reason: `the cluster record cannot be read: ${describeRead(bucketKeys.record)}`,
    });
    const serving = { ...live, running: true, quorum: true, ownCluster: "alive" } as const;
    expect(canCheckRecord(view, serving)).toBe(false);
    expect(nextAction(facts({ record: view, live: serving }))).toEqual({ kind: "idle" });
  });

  it("fails a backup and a drill, which calls no backup corrupt; both work again later", async () => {
    const file = join(folder, "backup.db");
    writeFileSync(file, "all keys");
    const upload = (index: number): Promise<string> =>
      s3.bucket.upload(buildKey(index), file, { sha256 });
    const drill = async (): Promise<unknown> => {
      const { found, corrupt } = await findNewestRestorableBackup(
        await listBackups(s3.bucket, 1),
        ({ key }) => s3.bucket.download(key, sha256, file),
      );
      return [found?.backup.key, corrupt];
    };
    await Promise.all([upload(10), upload(20)]);
    s3.keyState = state;
    await expect(upload(30)).rejects.toMatchObject({ message });
    await expect(drill()).rejects.toMatchObject({ message: describeRead(buildKey(20)) });
    expect(readdirSync(folder)).toEqual(["backup.db"]);
    s3.keyState = "Enabled";
    expect(await upload(30)).toBe("done");
    expect(await drill()).toEqual([buildKey(30), []]);
  });

  it("only delays the log archive, and makes no part of it count as damaged", async () => {
    const data = scratch.fixture("3.6", "voter");
    const { term, commit } = await readWal(data);
    const indexes = { raftTerm: term, raftIndex: commit, raftAppliedIndex: commit };
    const status = { id: "a", leader: "a", revision: 1n, ...indexes };
    const start = { generation: 1, term: 0, index: 0 };
    const isUploaded = async (): Promise<boolean> =>
      (await listArchiveAfter(s3.bucket, start)).some(({ rank }) => rank.index === Number(commit));
    const upload = (): Promise<void> =>
      uploadLogArchive({
        member: "m1",
        generation: 1,
        roster: ["m1"],
        logFolder: join(data, "member", "wal"),
        bucket: s3.bucket,
        status: async () => ((await isUploaded()) ? undefined : status),
        seconds: 0,
        say: () => undefined,
      });
    s3.keyState = state;
    await expect(upload()).rejects.toMatchObject({ message });
    s3.keyState = "Enabled";
    await upload();

    const objects = (await listArchiveAfter(s3.bucket, start)).filter(({ isRecent }) => isRecent);
    const sink = { index: 0n, add: () => Promise.resolve() };
    const replay = (): Promise<unknown> =>
      addArchivedEntries(s3.bucket, { start, objects }, sink, join(folder, "piece"), {});
    s3.keyState = state;
    await expect(replay()).rejects.toMatchObject({ message: describeRead(objects[0]?.key ?? "") });
    s3.keyState = "Enabled";
    const end = { generation: 1, term: Number(term), index: Number(commit) };
    expect(await replay()).toEqual({ end, problems: [], unreadable: [] });
  });
});

describe("a HEAD request that fails", () => {
  const key = buildKey(10);
  const describeHead = (status: number): string =>
    `s3://bucket/${key}: S3 answered a HEAD request with status ${status}`;
  afterEach(() => {
    s3.denied.clear();
  });

  it.each(["head", "isReplicated"] as const)("in %s names the key and the status", async (call) => {
    await expect(s3.bucket[call](key)).rejects.toMatchObject({
      message: describeHead(404),
    });
    s3.denied.add(key);
    await expect(s3.bucket[call](key)).rejects.toMatchObject({
      message: describeHead(403),
    });
  });
});
