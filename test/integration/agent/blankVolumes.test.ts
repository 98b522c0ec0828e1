/**
 * Tests a roll call in which every volume is blank: the next generation has to begin with a real
 * etcd's backup and the log after it.
 */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, before, beforeEach, describe, it } from "node:test";
import { buildBackupKey } from "../../../components/contract/stored/backupKey.ts";
import { readDatabase } from "../../../scripts/agent/adapters/datadir/database.ts";
import { uploadLogArchive } from "../../../scripts/agent/archive/upload.ts";
import {
  type LogArchiveObject,
  parseArchiveKey,
} from "../../../scripts/agent/cluster/archiveKey.ts";
import { buildLeaderReportKey } from "../../../scripts/agent/cluster/leaderReports.ts";
import type { ClusterRecord } from "../../../scripts/agent/cluster/record.ts";
import {
  AgentMachine,
  buildRollCallRecord,
  installStubs,
} from "../../support/agent/agentMachine.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { EtcdProcesses } from "../../support/etcd/etcdProcesses.ts";
import { ensureDefaultEtcd } from "../../support/etcd/etcdPrograms.ts";
import { FakeS3 } from "../../support/agent/fakeS3.ts";
import { putBackup, queryStatusWithRetry } from "../../support/agent/archiveSupport.ts";
import { until } from "../../support/poll.ts";

const base = mkdtempSync(join(tmpdir(), "etcd-agent-journal-"));

describe("all volumes are blank", { timeout: scaleDeadline(600_000) }, () => {
  let takeStubsAway: () => void;
  let etcdFolder: string;
  /** What the cluster has left in the bucket, and the revision after each of its last writes. */
  let left: ReadonlyMap<string, Buffer>;
  let pieces: readonly LogArchiveObject[];
  const revisions: bigint[] = [];
  let s3: FakeS3;
  let machines: AgentMachine[];

  before(async () => {
    etcdFolder = await ensureDefaultEtcd();
    const etcd = new EtcdProcesses(join(base, "cluster"), etcdFolder);
    const bucket = new FakeS3();
    await bucket.start();
    const ending = new AbortController();
    const found = (): LogArchiveObject[] =>
      [...bucket.objects.keys()].flatMap((key) => parseArchiveKey(key) ?? []);
    try {
      const [only] = await etcd.form(["m1"]);
      assert.ok(only !== undefined);
      await putBackup(etcd, only, 1, bucket);
      const ask = () => queryStatusWithRetry(etcd, only);
      const keeping = uploadLogArchive({
        member: "m1",
        generation: 1,
        seconds: 1,
        say: () => undefined,
        roster: ["m1"],
        bucket: bucket.bucket,
        logFolder: join(only.data, "member", "wal"),
        status: ask,
        signal: ending.signal,
      });
      for (let n = 0; n < 3; n += 1) {
        revisions.push(await etcd.put(only, "key", `${n}`));
        const { raftAppliedIndex } = await ask();
        await until(
          "the log is in the bucket",
          () => found().some(({ rank }) => BigInt(rank.index) === raftAppliedIndex),
          30,
          10,
        );
      }
      ending.abort();
      await keeping;
    } finally {
      await etcd.end();
      await bucket.stop();
    }
    left = bucket.objects;
    pieces = found().sort((a, b) => a.first - b.first);
    const term = pieces.at(-1)?.rank.term ?? 0;
    for (const member of ["m1", "m2"]) {
      const key = buildLeaderReportKey({ member, generation: 1, term, leader: "m1" });
      bucket.objects.set(key, Buffer.alloc(0));
    }
    takeStubsAway = installStubs(base);
  });

  after(() => {
    takeStubsAway();
    rmSync(base, { recursive: true, force: true });
  });

  beforeEach(async () => {
    s3 = new FakeS3();
    await s3.start();
    for (const [key, bytes] of left) s3.objects.set(key, bytes);
    s3.objects.set("control/cluster.json", Buffer.from(JSON.stringify(buildRollCallRecord())));
    machines = ["m1", "m2", "m3"].map(
      (name) => new AgentMachine(base, name, s3.client, etcdFolder),
    );
  });

  afterEach(async () => s3.stop());

  /** Every member attests that it has nothing; then only the first one prepares a source. */
  const afterTheRoll = async (): Promise<AgentMachine> => {
    for (const machine of machines) assert.equal((await machine.round()).kind, "attest");
    const [first = assert.fail(), ...others] = machines;
    for (const machine of others) assert.equal((await machine.round()).kind, "wait");
    assert.equal((await first.round()).kind, "propose");
    return first;
  };
  const record = (): ClusterRecord => s3.json("control/cluster.json") as ClusterRecord;

  /** The revision of the restored data, without the record's bump. */
  const revisionAfterRestore = async (machine: AgentMachine): Promise<bigint> => {
    assert.equal((await machine.round()).kind, "restore");
    const file = machine.at("var/lib/etcd/data/member/snap/db");
    const { revision = 0n } = await readDatabase(file);
    return revision - BigInt((record().source as { readonly bump: number }).bump);
  };

  it("the next generation has the last write that reached the bucket", async () => {
    const machine = await afterTheRoll();
    const source = record().source as { readonly rank: object };
    assert.equal(record().generation, 2);
    assert.deepEqual(source.rank, pieces.at(-1)?.rank);
    assert.equal(await revisionAfterRestore(machine), revisions[2]);
  });

  it("a torn piece is found out, and the next look begins with what is before it", async () => {
    const [before, torn] = pieces.slice(-2);
    assert.ok(before !== undefined && torn !== undefined);
    s3.objects.set(torn.key, Buffer.from("torn"));
    const machine = await afterTheRoll();
    assert.equal(record().generation, 1);
    assert.deepEqual([...machine.processState.unreadable], [torn.sha256]);
    assert.equal((await machine.round()).kind, "propose");
    const source = record().source as { readonly rank: object };
    assert.deepEqual(source.rank, before.rank);
    assert.equal(await revisionAfterRestore(machine), revisions[1]);
  });

  it("an operator goes back to a moment: the log is cut there, and its revision has to be right", async () => {
    for (const machine of machines) assert.equal((await machine.round()).kind, "attest");
    const [machine] = machines;
    assert.ok(machine !== undefined);
    const { bucket } = machine;
    const [backup = assert.fail()] = await machine.agent.listBackupFacts(bucket, 1);
    const [before, piece] = pieces.slice(-2);
    assert.ok(before !== undefined && piece !== undefined);
    const begin = async (revision: number) => {
      const cut = { index: before.rank.index, revision };
      const source = { kind: "backup", backup, cut } as const;
      const { record: called } = (await machine.agent.readClusterRecord(bucket)) as {
        record: ClusterRecord;
      };
      await machine.round({ action: { kind: "propose", record: called, source } });
    };
    const expected = Number(revisions[1]);
    await assert.rejects(begin(expected + 1), {
      message: `the log up to entry ${before.rank.index} leads to revision ${expected}, not ${expected + 1}: nothing was restored`,
    });
    assert.equal(record().generation, 1);
    await begin(expected);
    assert.equal(record().generation, 2);
    assert.equal(await revisionAfterRestore(machine), BigInt(expected));
  });

  it("going back far, and then again: no revision is handed out twice", async () => {
    const [machine] = machines;
    assert.ok(machine !== undefined);
    const [oldest] = await machine.agent.listBackupFacts(machine.bucket, 1);
    assert.ok(oldest !== undefined);
    /** The last generation's backup from before its first write. */
    let unwritten = oldest;
    /** Restores a backup, and returns the revision of a first write to a real etcd. */
    const goBack = async (generation: number, backup = oldest): Promise<bigint> => {
      const roster = [{ name: "m1", address: machine.address, volumeId: machine.volumeId }];
      const now: ClusterRecord = { ...record(), phase: "rollCall", roster };
      s3.objects.set("control/cluster.json", Buffer.from(JSON.stringify(now)));
      await machine.round({
        action: { kind: "propose", record: now, source: { kind: "backup", backup } },
      });
      assert.equal(record().generation, generation);
      await machine.round({
        action: { kind: "setAside", generation: generation - 1, because: "it is replaced" },
      });
      assert.equal((await machine.round()).kind, "restore");
      const etcd = new EtcdProcesses(join(base, "next"), etcdFolder);
      const member = { ...etcd.member("m1"), data: machine.at("var/lib/etcd/data") };
      try {
        etcd.start(member, [member], "existing");
        await etcd.serving(member);
        unwritten = await putBackup(etcd, member, generation, s3);
        return await etcd.put(member, "key", "after");
      } finally {
        await etcd.end();
      }
    };
    // 12 days at 1,000 writes a second, of which nothing is left: it is lost, or was not imported.
    const second = await goBack(2);
    assert.ok(second > 1_036_800_000n, `${second}`);
    const third = await goBack(3);
    assert.ok(third > second, `${third} after ${second}`);
    const fourth = await goBack(4, unwritten);
    assert.ok(fourth > third, `${fourth} after ${third}`);
    // A backup of a generation whose clock was a year ahead.
    const revision = Number(fourth) + 3_153_600_000_000;
    const rank = { generation: 4, term: 2, index: 99 };
    const key = buildBackupKey({
      member: "m1",
      rank,
      revision,
      takenAt: 0,
      sha256: oldest.sha256,
    });
    s3.objects.set(key, Buffer.alloc(0));
    assert.equal(await goBack(5), BigInt(revision) + 1_000_000_001n);
  });
});
