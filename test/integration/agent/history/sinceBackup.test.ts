/**
 * Tests that the past keys are a replay's when only the revisions since a large backup are taken
 * from etcd, and that nothing is believed of that etcd which the bucket does not confirm.
 */

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, it } from "node:test";
import type { RestorePointRequest } from "../../../../components/contract/api/pointRequest.ts";
import type { LiveRevisions } from "../../../../scripts/agent/adapters/etcd/liveRevisions.ts";
import { minPinnedDatabaseBytes } from "../../../../scripts/agent/adapters/etcd/pinnedDatabase.ts";
import type { HistoryWorkDir } from "../../../../scripts/agent/history/laterDatabase.ts";
import { readPastKeys } from "../../../../scripts/agent/history/pastKeys.ts";
import { findRestorePoint } from "../../../../scripts/agent/history/restorePoint.ts";
import { createPeriodReader } from "../../../support/agent/periodReader.ts";
import { bytes, prefixRange, startArchivedCluster } from "../../../support/etcd/archivedCluster.ts";
import { forEachMinor } from "../../../support/etcd/etcdPrograms.ts";
import { allRepetitions, beforeRelease } from "../../../support/repetitions.ts";

await forEachMinor((version) => {
  let cluster: Awaited<ReturnType<typeof startArchivedCluster>>;
  let live: LiveRevisions;
  let [first, last, replays] = [0, 0, 0];

  before(async () => {
    cluster = await startArchivedCluster(version);
    ({ live } = createPeriodReader(cluster));
    const { kv, leaseClient } = cluster.client;
    for (let size = 0; size < minPinnedDatabaseBytes; size += 2 ** 20)
      await cluster.put(`/load/${size}`, "x".repeat(2 ** 20));
    for (const ID of ["100", "200"]) await leaseClient.leaseGrant({ ID, TTL: 9000 });
    await cluster.put("/a/kept", "KEPT");
    await cluster.put("/a/gone/1", "");
    await cluster.put("/a/lock", "", "200");
    await cluster.backUp();
    first = await cluster.put("/a/changed", "FIRST", "100");
    await kv.deleteRange(prefixRange("/a/gone/"));
    await leaseClient.leaseRevoke({ ID: "200" });
    const puts = ["/a/2", "/b/1", "/a/1"].map((key) => ({ request_put: { key: bytes(key) } }));
    await kv.txn({ success: puts });
    last = await cluster.put("/a/changed", "LAST");
    await cluster.uploaded();
  });
  after(async () => cluster.stop());

  /** Without `source`, the log is replayed. */
  const createWorkDir = async (source?: LiveRevisions): Promise<HistoryWorkDir> => {
    const index = Number((await cluster.client.maintenance.status()).raftIndex);
    replays = 0;
    return {
      folder: mkdtempSync(join(cluster.etcd.folder, "work-")),
      etcdFolder: cluster.etcd.programs,
      log: () => undefined,
      checkRoom: (_, logBytes) => Promise.resolve(void (replays += Number(logBytes > 0))),
      liveReading: { generation: 1, index, min: last, max: last },
      liveRevisions: source && { ...source, uploadSeconds: 30 },
    };
  };
  const readKeys = async (moment: RestorePointRequest, source?: LiveRevisions) => {
    const request = { prefix: "/a/", moment, isPlan: true };
    return readPastKeys(cluster.s3.bucket, cluster.record, request, await createWorkDir(source));
  };
  const assertAsReplayed = async (
    moment: RestorePointRequest,
    source: LiveRevisions,
    expectedReplays: number,
  ): Promise<void> => {
    const replayed = await readKeys(moment);
    assert.deepEqual([await readKeys(moment, source), replays], [replayed, expectedReplays]);
  };

  it("gives a replay's answer without a replay", async () => {
    const byRevision = allRepetitions ? [{ beforeRevision: first }, { beforeRevision: last }] : [];
    for (const moment of [...byRevision, { at: Date.now() }])
      await assertAsReplayed(moment, live, 0);
  });

  for (const [title, from, to, options] of [
    ["another value", "FIRST", "FIRSU", {}],
    ["another key in a range's deletion", "/a/gone/1", "/a/gone/2", beforeRelease],
    ["another key in a revocation", "/a/lock", "/a/kept", beforeRelease],
  ] as const) {
    it(`replays if etcd has ${title}`, options, async () => {
      const save: LiveRevisions["save"] = async (range, file) => {
        const end = await live.save(range, file);
        writeFileSync(file, readFileSync(file, "latin1").replace(from, to), "latin1");
        return end;
      };
      await assertAsReplayed({ beforeRevision: last }, { ...live, save }, 1);
    });
  }

  it("takes an unchanged key from the backup", async () => {
    const save: LiveRevisions["save"] = async (range, file) => {
      const end = await live.save({ ...range, after: 0 }, file);
      writeFileSync(file, readFileSync(file, "latin1").replace("KEPT", "KEPU"), "latin1");
      return end;
    };
    await assertAsReplayed({ beforeRevision: last }, { ...live, save }, 0);
  });

  it("still replays for a restore", async () => {
    const workDir = await createWorkDir(live);
    await findRestorePoint(cluster.s3.bucket, cluster.record, { beforeRevision: last }, workDir);
    assert.equal(replays, 1);
  });

  it("replays if a revision since the backup is compacted", async () => {
    await cluster.client.kv.compact({ revision: first, physical: true });
    await cluster.uploaded();
    await assertAsReplayed({ beforeRevision: last }, live, 1);
  });
});
