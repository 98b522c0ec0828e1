/** Tests that the record, the backups and the log that earlier releases stored open whole. */

import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { bundleAndLoad } from "../../../support/agent/agentLibrary.ts";
import { FakeS3 } from "../../../support/agent/fakeS3.ts";
import { pastBuckets, readPastBucket } from "../../../fixtures/stateFixture.ts";
import { ensureDefaultEtcd } from "../../../support/etcd/etcdPrograms.ts";

interface Change {
  readonly key: string;
  readonly value?: Buffer | string;
}

const agent = bundleAndLoad(
  [
    "adapters/aws/s3",
    "adapters/aws/recordStore",
    "adapters/datadir/revisions",
    "history/keyChanges",
    "archive/newestSnapshot",
  ].map((name) => `scripts/agent/${name}`),
) as {
  readonly Bucket: new (clients: object, name: string) => object;
  requireClusterRecord(bucket: object): Promise<{ readonly record: object }>;
  buildNewestSnapshot(bucket: object, record: object, workshop: object): Promise<{ file: string }>;
  readRevisionsAfter(file: string, after: 0, keeps: () => true): Promise<{ changes: Change[] }[]>;
  listKeyChanges(...args: [object, object, object, object]): Promise<{ changes: Change[] }>;
};

const underApp = (changes: readonly Change[]): string[] =>
  changes
    .filter(({ key }) => key.startsWith("/app/"))
    .map(({ key, value }) => `${key} ${value?.toString() ?? "deleted"}`);

for (const file of readdirSync(pastBuckets)) {
  it(`a restore and the history have every write of the bucket ${file}`, async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "etcd-past-bucket-"));
    const s3 = new FakeS3();
    await s3.start();
    t.after(async () => {
      await s3.stop();
      rmSync(folder, { recursive: true });
    });
    for (const [key, bytes] of readPastBucket(file)) s3.objects.set(key, bytes);
    const bucket = new agent.Bucket({ s3: () => Promise.resolve(s3.client) }, "bucket");
    const etcdFolder = await ensureDefaultEtcd();
    const workshop = { folder, etcdFolder, log: () => undefined };
    const { record } = await agent.requireClusterRecord(bucket);
    const writes = ["/app/backed-up one", "/app/logged two", "/app/backed-up deleted"];

    const restored = await agent.buildNewestSnapshot(bucket, record, workshop);
    const revisions = await agent.readRevisionsAfter(restored.file, 0, () => true);
    assert.deepEqual(underApp(revisions.flatMap(({ changes }) => changes)), writes);

    const request = { since: 0, prefix: "/app/", values: true };
    const { changes } = await agent.listKeyChanges(bucket, record, request, workshop);
    assert.deepEqual(underApp(changes), writes);
  });
}
