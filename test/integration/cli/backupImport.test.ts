/** Tests which data of another cluster may be imported, and that all of its log arrives. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { readDatabase } from "../../../scripts/agent/adapters/datadir/database.ts";
import { buildNewestSnapshot } from "../../../scripts/agent/archive/newestSnapshot.ts";
import { buildLeaderReportKey } from "../../../scripts/agent/cluster/leaderReports.ts";
import type { ClusterRecordSummary } from "../../../scripts/cli/aws/backups.ts";
import {
  assertReadyForImport,
  type MemberFencingState,
} from "../../../scripts/cli/commands/backupImport.ts";
import { copyToImportPrefix } from "../../../scripts/cli/recovery/importCopy.ts";
import {
  chooseBackupToImport,
  assertDifferentCluster,
} from "../../../scripts/cli/recovery/otherCluster.ts";
import { buildRollCallRecord } from "../../support/agent/agentMachine.ts";
import { EtcdProcesses } from "../../support/etcd/etcdProcesses.ts";
import { FakeS3 } from "../../support/agent/fakeS3.ts";
import { generateLongLog, putBackup } from "../../support/agent/archiveSupport.ts";
import { ensureDefaultEtcd } from "../../support/etcd/etcdPrograms.ts";

const theirs = "11111111-1111-4111-8111-111111111111";
const ours = "22222222-2222-4222-8222-222222222222";
const sha256 = (text: string): string => createHash("sha256").update(text).digest("hex");

const rest = (term: number, index: number, text: string): string =>
  `t${String(term).padStart(10, "0")}-i${String(index).padStart(16, "0")}-r0000000000000017-20260102T030405Z-${sha256(text)}.db`;

const older = `backups/m1/g000002-${rest(9, 50, "older")}`;
const newest = `backups/m3/g000003-${rest(2, 40, "newest")}`;

interface ImportFacts {
  readonly other: ClusterRecordSummary;
  readonly own: ClusterRecordSummary;
  readonly keys: readonly string[];
  readonly key: string | undefined;
  readonly members: readonly MemberFencingState[];
}

function decide({ other, own, keys, key, members }: ImportFacts) {
  assertDifferentCluster(own, other);
  assertReadyForImport(own, members);
  return chooseBackupToImport(other, keys, key);
}

const facts: ImportFacts = {
  other: { clusterUid: theirs, generation: 3, source: { kind: "snapshot" } },
  own: { clusterUid: ours, generation: 1, source: { kind: "new" } },
  keys: [older, newest, "backups/m1/something-else"],
  key: undefined,
  members: [
    { name: "m1", alive: "its group has the desired capacity 1" },
    { name: "m2", alive: undefined },
    { name: "m3", alive: undefined },
  ],
};

describe("what is imported", () => {
  it("is the newest backup, and the log after it", () => {
    const logFrom = "g000003-t0000000002-i0000000000000040";
    assert.deepEqual(decide(facts), { key: newest, logFrom });
  });

  it("is the whole log of a generation that has no backup yet", () => {
    const other = { ...facts.other, generation: 4 };
    assert.deepEqual(decide({ ...facts, other }), { key: newest, logFrom: "g000004" });
  });

  it("is no backup of a generation that the cluster has not reached", () => {
    const invented = `backups/m2/g999999-${rest(9, 99, "invented")}`;
    assert.equal(decide({ ...facts, keys: [...facts.keys, invented] }).key, newest);
  });

  it("is the one that was named, alone", () => {
    assert.deepEqual(decide({ ...facts, key: older }), { key: older });
  });

  const [m1, m2, m3] = facts.members as [
    ImportFacts["members"][0],
    ImportFacts["members"][0],
    ImportFacts["members"][0],
  ];
  const refused: [string, Partial<ImportFacts>, RegExp][] = [
    [
      "its own",
      { own: { ...facts.own, clusterUid: theirs } },
      /is this cluster:.*etcd-cluster restore --copy/,
    ],
    [
      "into a cluster that has begun anew before",
      { own: { ...facts.own, generation: 2 } },
      /at generation 2, from a new source.*restore --from/,
    ],
    [
      "into a cluster that has begun with something",
      { own: { ...facts.own, source: { kind: "snapshot" } } },
      /from a snapshot source/,
    ],
    [
      "while there may be a quorum",
      { members: [m1, { ...m2, alive: "i-02 is running" }, m3] },
      /1 of 3 members are fenced; 2 must be.*m2: i-02 is running/,
    ],
    ["when no member is left", { members: [m2, m3] }, /one must stay/],
    ["into a cluster of one", { members: [m1] }, /a cluster of one cannot/],
    ["what is not there", { key: "backups/m1/none" }, /none is not among the 3 backups/],
    ["what is no backup", { key: "backups/m1/something-else" }, /not among/],
    ["nothing", { keys: [] }, /there is no backup/],
  ];
  for (const [what, changes, reason] of refused) {
    it(`is not ${what}`, () => {
      assert.throws(() => decide({ ...facts, ...changes }), reason);
    });
  }
});

describe("the copy", () => {
  it("has every entry of the log, is made once, and is left out where it is damaged", async (t) => {
    const base = mkdtempSync(join(tmpdir(), "etcd-import-"));
    const etcdFolder = await ensureDefaultEtcd();
    const etcd = new EtcdProcesses(join(base, "etcd"), etcdFolder);
    const s3 = new FakeS3();
    await s3.start();
    t.after(async () => {
      await etcd.end();
      await s3.stop();
      rmSync(base, { recursive: true, force: true });
    });
    const [only] = await etcd.form(["m1"]);
    assert.ok(only !== undefined);
    const backup = await putBackup(etcd, only, 1, s3);
    const { generation, term } = backup.rank;
    const word = buildLeaderReportKey({ member: "m1", generation, term, leader: "m1" });
    s3.objects.set(word, Buffer.alloc(0));
    const roster = buildRollCallRecord().roster.slice(0, 1);
    const record = buildRollCallRecord({ initial: ["m1"], joined: ["m1"], roster });
    s3.objects.set("control/cluster.json", Buffer.from(JSON.stringify(record)));
    const log = [...generateLongLog(backup, 5, 2 ** 21)];
    for (const { key, bytes } of log) s3.objects.set(key, bytes);
    const objects = [...s3.objects]
      .filter(([key]) => key !== "control/cluster.json")
      .map(([key, { length }]) => ({ key, bytes: length, modifiedAt: 0 }));

    const clients = { source: s3.client, destination: s3.client };
    const copied = { bucket: "ours", uid: theirs, objects };
    await copyToImportPrefix(clients, "theirs", copied);
    const puts = s3.puts.length;
    await copyToImportPrefix(clients, "theirs", copied);
    assert.equal(s3.puts.length, puts + 1, "only the record is put again");
    const folder = `backups/imported/${theirs}/`;
    // Nothing else of the bucket is read.
    for (const key of s3.objects.keys()) if (!key.startsWith(folder)) s3.objects.delete(key);

    const { bucket } = s3;
    const revisionOf = async (key?: string): Promise<number> => {
      const workshop = { folder: join(base, "work"), etcdFolder, log: () => undefined };
      mkdirSync(workshop.folder, { recursive: true });
      const { file } = await buildNewestSnapshot(bucket.within(folder), record, workshop, key);
      const { revision = 1n } = await readDatabase(file);
      rmSync(workshop.folder, { recursive: true });
      return Number(revision);
    };
    assert.equal(await revisionOf(), backup.revision + 5);
    // The copy in another region may be newer than the report about the leader.
    s3.objects.delete(folder + word);
    assert.equal(await revisionOf(), backup.revision + 5);
    assert.equal(await revisionOf(backup.key), backup.revision);
    const last = log.at(-1)?.key ?? "";
    s3.objects.set(folder + last, Buffer.from("damaged"));
    assert.equal(await revisionOf(), backup.revision + 4);
    for (const { key } of log) s3.objects.delete(folder + key);
    assert.equal(await revisionOf(), backup.revision);
    s3.objects.set(folder + backup.key, Buffer.from("damaged"));
    await assert.rejects(revisionOf(), /there is no copy of the data that can be restored/);
  });
});
