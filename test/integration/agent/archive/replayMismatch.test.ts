/**
 * Tests that a replay is checked against the revisions that the cluster had. It runs etcd 3.6,
 * whose replays apply a transaction that the live member has refused.
 */

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { importedPointResponseSchema } from "../../../../components/contract/api/agentResponses.ts";
import { ensureEtcdBuilt, getEtcdBinFolder } from "../../../../lab/toolchain/artifacts.ts";
import { listArchiveAfter } from "../../../../scripts/agent/archive/list.ts";
import { buildNewestSnapshot } from "../../../../scripts/agent/archive/newestSnapshot.ts";
import { recoverFromArchive } from "../../../../scripts/agent/archive/replay.ts";
import { readNearbyBackupReadings } from "../../../../scripts/agent/backup/readings.ts";
import type { BackupInfo } from "../../../../scripts/agent/cluster/backupKey.ts";
import { buildLeaderReportKey } from "../../../../scripts/agent/cluster/leaderReports.ts";
import type { ClusterRecord } from "../../../../scripts/agent/cluster/record.ts";
import type { RevisionReading } from "../../../../scripts/agent/cluster/revisionReadings.ts";
import {
  buildSnapshotAtPoint,
  findImportedPoint,
} from "../../../../scripts/agent/history/importedPoint.ts";
import { copyAndFindPoint, planPointImport } from "../../../../scripts/cli/recovery/importPoint.ts";
import { openImportBuckets } from "../../../../scripts/cli/recovery/otherCluster.ts";
import {
  AgentMachine,
  buildRollCallRecord,
  clusterUid,
  installStubs,
} from "../../../support/agent/agentMachine.ts";
import { setUpArchiveCluster } from "../../../support/agent/archiveCluster.ts";
import { queryStatusWithRetry } from "../../../support/agent/archiveSupport.ts";
import { FakeS3 } from "../../../support/agent/fakeS3.ts";
import { scaleDeadline } from "../../../support/deadline.ts";
import type { Member } from "../../../support/etcd/etcdProcesses.ts";

const folder = mkdtempSync(join(tmpdir(), "etcd-mismatch-"));
const etcdFolder = getEtcdBinFolder(await ensureEtcdBuilt("3.6.17", () => undefined), "3.6.17");
const workDir = { folder, etcdFolder, log: () => undefined, prunes: true };
const roster = buildRollCallRecord().roster.slice(0, 1);
const record = buildRollCallRecord({ initial: ["m1"], joined: ["m1"], roster });
after(installStubs(folder));
after(() => {
  rmSync(folder, { recursive: true, force: true });
});

describe("a cluster of one that refuses a transaction", { timeout: scaleDeadline(120_000) }, () => {
  const { etcd, s3, bucket, ...cluster } = setUpArchiveCluster(folder, etcdFolder);
  let backup: BackupInfo;
  /** A backup after the last update, which is kept out of the bucket. */
  let later: BackupInfo;
  let laterBytes: Buffer;
  /** The live member's position: after the load, after the refusal, and after the last update. */
  let loaded = { index: 0, revision: 0 };
  let [refused, updated] = [loaded, loaded];
  /** The member's data as a crash would have left it just after the refusal. */
  const crashed = join(folder, "crashed");

  async function awaitUpload(member: Member): Promise<{ index: number; revision: number }> {
    const { raftAppliedIndex, revision } = await queryStatusWithRetry(etcd, member);
    await cluster.inBucket(1, raftAppliedIndex);
    return { index: Number(raftAppliedIndex), revision: Number(revision) };
  }

  before(async () => {
    const [only = assert.fail()] = await etcd.form(["m1"], ["--unsafe-no-fsync"]);
    backup = await cluster.backUp(only, 1);
    const report = buildLeaderReportKey({ ...backup.rank, member: "m1", leader: "m1" });
    s3.objects.set(report, Buffer.alloc(0));
    cluster.keep(only, 1);
    const countUploads = () => cluster.journal(1).filter(({ isRecent }) => isRecent).length;
    const write = async (): Promise<void> => {
      while (countUploads() < 3) await etcd.put(only, "load", "1");
    };
    await Promise.all([write(), write(), write(), write()]);
    const revisions: bigint[] = [];
    for (let n = 0; n < 5; n += 1) revisions.push(await etcd.put(only, `key-${n}`, "0"));
    await etcd.etcdctl(only, "compact", "--physical", String(revisions.at(-1)));
    loaded = await awaitUpload(only);
    cpSync(only.data, crashed, { recursive: true });

    const request_put = { key: btoa("refused"), value: btoa("1") };
    const success = [{ request_put }, { request_range: { key: btoa("load"), revision: 2 } }];
    await assert.rejects(etcd.call(only, "kv/txn", { success }), /compacted/);
    refused = await awaitUpload(only);
    cpSync(join(only.data, "member/wal"), join(crashed, "member/wal"), { recursive: true });

    for (let n = 0; n < 30; n += 1) {
      const key = btoa(`key-${n % 5}`);
      const answer = (await etcd.call(only, "kv/txn", {
        compare: [{ key, target: "MOD", mod_revision: String(revisions[n]) }],
        success: [{ request_put: { key, value: btoa(String(n + 1)) } }],
      })) as { succeeded?: boolean; header: { revision: string } };
      assert.equal(answer.succeeded, true);
      revisions.push(BigInt(answer.header.revision));
    }
    updated = await awaitUpload(only);
    later = await cluster.backUp(only, 1);
    laterBytes = s3.objects.get(later.key) ?? assert.fail();
    s3.objects.delete(later.key);
    await etcd.stop(only, "SIGKILL");
  });

  const replayUpTo = async (upTo: number, options = {}) => {
    const journal = await listArchiveAfter(bucket, backup.rank);
    return recoverFromArchive(bucket, { ...backup, journal }, backup.rank, workDir, {
      upTo,
      ...options,
    });
  };

  /** The refused put and the first update of each key are all that a replay applies. */
  const getLostUpdates = () => ({
    index: updated.index,
    replayed: loaded.revision + 6,
    live: loaded.revision + 30,
  });

  it("has a true replay up to the refusal, by readings that were taken under load", async () => {
    const readings: RevisionReading[] = [];
    const onReading = (reading: RevisionReading) => readings.push(reading);
    const { recovered, mismatch } = await replayUpTo(loaded.index, { onReading });
    assert.deepEqual([Number(recovered?.revision), mismatch], [loaded.revision, undefined]);
    // Each entry of the load is one put.
    const duringLoad = readings.filter(({ index }) => index < loaded.index);
    assert.ok(duringLoad.length >= 3);
    for (const { index, min, max } of duringLoad) {
      const revision = backup.revision + index - backup.rank.index;
      assert.ok(min <= revision && revision <= max, `${revision}: ${min} to ${max}`);
    }
  });

  it("has a replay that is one revision ahead after the refusal, even if it goes on", async () => {
    const ahead = { index: refused.index, replayed: loaded.revision + 1, live: loaded.revision };
    assert.deepEqual((await replayUpTo(refused.index)).mismatch, ahead);
    const startsPortion = ({ index }: { index: bigint }) => Number(index) === refused.index + 1;
    assert.deepEqual((await replayUpTo(updated.index, { startsPortion })).mismatch, ahead);
  });

  it("tells another cluster that imports it of the lost updates", async () => {
    const { mismatch } = await buildNewestSnapshot(bucket, record, workDir);
    assert.deepEqual(mismatch, getLostUpdates());
  });

  it("tells it also for a point in time, in the search and in the replay", async (t) => {
    s3.objects.set("control/cluster.json", Buffer.from(JSON.stringify(record)));
    const ours = new FakeS3();
    ours.otherBuckets.set("theirs", s3);
    ours.put("control/cluster.json", JSON.stringify({ ...record, clusterUid: randomUUID() }));
    await ours.start();
    t.after(async () => ours.stop());
    const buckets = await openImportBuckets({ from: "theirs", to: "bucket" }, () =>
      Promise.resolve(ours.client),
    );
    const [{ uid }, request] = [buckets, { at: Date.now() + 2000 }];
    const { point, listing } = await copyAndFindPoint(
      await planPointImport(buckets, request),
      async (hash) =>
        importedPointResponseSchema.parse(
          await findImportedPoint(ours.bucket, { uid, listing: hash }, request, workDir),
        ),
    );
    assert.equal(point.mismatch?.index, refused.index);
    const cut = { index: point.upTo, revision: point.revision };
    const snapshot = await buildSnapshotAtPoint(
      ours.bucket,
      { uid, listing, copy: point.copy, cut },
      workDir,
    );
    assert.deepEqual(snapshot.mismatch, getLostUpdates());
  });

  it("has readings in its own backups, and none in an imported one", async (t) => {
    s3.objects.set(later.key, laterBytes);
    t.after(() => s3.objects.delete(later.key));
    const read = async () => readNearbyBackupReadings(bucket, later.rank);
    assert.deepEqual(await read(), []);
    const metadata = { reason: "asked", "etcd-version": "3.6.17", "cluster-uid": clusterUid };
    s3.objectMetadata.set(later.key, metadata);
    const { index, revision } = updated;
    assert.deepEqual(await read(), [{ index, min: revision, max: revision }]);
  });

  /**
   * Lets the agent recover from a copy of the bucket up to an entry, and then an operator. Returns
   * what the agent waited for in between.
   */
  async function recoverAfterWait(upTo: number, data?: string): Promise<string> {
    const own = new FakeS3();
    await own.start();
    try {
      for (const [key, bytes] of s3.objects) own.objects.set(key, bytes);
      for (const { key, rank } of cluster.journal(1))
        if (rank.index > upTo) own.objects.delete(key);
      own.objects.set("control/cluster.json", Buffer.from(JSON.stringify(record)));
      const machine = new AgentMachine(folder, "m1", own.client, etcdFolder);
      let action;
      if (data !== undefined) {
        const { volumeId } = machine;
        const marker = { clusterUid, member: "m1", volumeId, generation: 1, instanceId: "i-09" };
        cpSync(data, machine.at("var/lib/etcd/data"), { recursive: true });
        writeFileSync(machine.at("var/lib/etcd/data/etcd-cluster.json"), JSON.stringify(marker));
        // An only member would just start again, so the choice of a larger cluster is given.
        const source = { kind: "own", rank: { ...backup.rank, index: upTo } } as const;
        action = await machine.round({ action: { kind: "propose", record, source } });
      } else {
        assert.equal((await machine.round()).kind, "attest");
        action = await machine.round();
        const wait = await machine.round();
        assert.deepEqual([wait.kind, wait.name], ["wait", "replayDiffers"]);
      }
      const readGeneration = () => (own.json("control/cluster.json") as ClusterRecord).generation;
      const sources = [...own.objects.keys()].filter((key) => key.startsWith("control/sources/"));
      assert.deepEqual([action.kind, readGeneration(), sources], ["propose", 1, []]);
      await machine.chooseDamaged(action);
      assert.equal(readGeneration(), 2);
      return machine.processState.wrongReplay?.reason ?? "";
    } finally {
      await own.stop();
    }
  }

  it("leaves it to an operator to recover from the log, which loses updates", async () => {
    const { index, replayed, live } = getLostUpdates();
    const words = `after log entry ${index} it is at revision ${replayed}, and the cluster was at least at ${live}$`;
    assert.match(await recoverAfterWait(index), new RegExp(words));
  });

  it("leaves it to an operator to recover from a survivor whose log has the refusal", async () => {
    const { index, revision } = refused;
    const words = `after log entry ${index} it is at revision ${revision + 1}, and the cluster was at most at ${revision}$`;
    assert.match(await recoverAfterWait(index, crashed), new RegExp(words));
  });
});
