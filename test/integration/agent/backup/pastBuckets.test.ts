/** Tests that the record, the backups and the log that earlier releases stored open whole. */

import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { requireClusterRecord } from "../../../../scripts/agent/adapters/aws/recordStore.ts";
import { readRevisionsAfter } from "../../../../scripts/agent/adapters/datadir/revisions.ts";
import { buildNewestSnapshot } from "../../../../scripts/agent/archive/newestSnapshot.ts";
import { listKeyChanges } from "../../../../scripts/agent/history/keyChanges.ts";
import { FakeS3 } from "../../../support/agent/fakeS3.ts";
import { pastBuckets, readPastBucket } from "../../../fixtures/stateFixture.ts";
import { ensureDefaultEtcd } from "../../../support/etcd/etcdPrograms.ts";

interface Change {
  readonly key: string;
  readonly value?: Buffer | string | undefined;
}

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
    const { bucket } = s3;
    const etcdFolder = await ensureDefaultEtcd();
    const workshop = { folder, etcdFolder, log: () => undefined };
    const { record } = await requireClusterRecord(bucket);
    const writes = ["/app/backed-up one", "/app/logged two", "/app/backed-up deleted"];

    const restored = await buildNewestSnapshot(bucket, record, workshop);
    const revisions = await readRevisionsAfter(restored.file, 0, () => true);
    assert.deepEqual(underApp(revisions.flatMap(({ changes }) => changes)), writes);

    const request = { since: 0, prefix: "/app/", values: true };
    const { changes } = await listKeyChanges(bucket, record, request, workshop);
    assert.deepEqual(underApp(changes), writes);
  });
}
