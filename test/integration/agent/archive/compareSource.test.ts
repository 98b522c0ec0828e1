/** Tests the comparison of a source with a replay of the log archive, and the repair that follows. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdtempSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, it } from "node:test";
import { readDatabase } from "../../../../scripts/agent/adapters/datadir/database.ts";
import { compareSourceWithArchive } from "../../../../scripts/agent/archive/compareSource.ts";
import { parseArchiveKey } from "../../../../scripts/agent/cluster/archiveKey.ts";
import { startArchivedCluster } from "../../../support/etcd/archivedCluster.ts";
import { ensureDefaultEtcd } from "../../../support/etcd/etcdPrograms.ts";

const etcdFolder = await ensureDefaultEtcd();
const cluster = await startArchivedCluster();
after(() => cluster.stop());
const { etcd, member, s3 } = cluster;
const clusterUid = "00000000-0000-4000-8000-000000000001";
const backup = [...s3.objects.keys()].find((key) => key.startsWith("backups/")) ?? "";
const metadata = { "etcd-version": "3", reason: "formed", "cluster-uid": clusterUid };
s3.objectMetadata.set(backup, metadata);

// The large values make the replay drop old revisions, of which the source keeps the last two.
await cluster.put("/balance", "RIGHT-VALUE");
await cluster.put("/RIGHT-NAME", "value");
await cluster.uploaded();
const firstUploads = new Set(s3.objects.keys());
await cluster.restart();
for (let n = 0; n < 10; n += 1) await cluster.put("/busy", String(n).repeat(100_000));
await etcd.etcdctl(member, "compact", "12", "--physical");
await cluster.uploaded();
await cluster.stopArchive();
await cluster.put("/busy", "a write that the log lacks");
const snapshot = join(etcd.folder, "survivor.db");
await etcd.etcdctl(member, "snapshot", "save", snapshot);
const { term, consistentIndex } = await readDatabase(snapshot);
const rank = { generation: 1, term: Number(term), index: Number(consistentIndex) };

async function compareSource(word: string, changes: Partial<typeof rank> = {}) {
  const bytes = Buffer.from(readFileSync(snapshot, "latin1").replaceAll("RIGHT", word), "latin1");
  const sha256 = createHash("sha256").update(bytes).digest("hex");
  const source = { key: `control/sources/${sha256}`, sha256, rank: { ...rank, ...changes } };
  s3.objects.set(source.key, bytes);
  const workDir = {
    folder: mkdtempSync(join(etcd.folder, "work-")),
    etcdFolder,
    log: () => undefined,
  };
  return compareSourceWithArchive(s3.bucket, { ...cluster.record, clusterUid }, source, workDir);
}

const listed = [
  { revision: 2, expectedKey: "/balance", actualKey: "/balance" },
  { revision: 3, expectedKey: "/RIGHT-NAME", actualKey: "/WRONG-NAME" },
];

it("dropped revisions, and writes that the log lacks, are no damage", async () => {
  assert.deepEqual(await compareSource("RIGHT"), { backup, upTo: 13, count: 0, listed: [] });
});

it("finds a damaged value and a damaged name", async () => {
  assert.deepEqual(await compareSource("WRONG"), { backup, upTo: 13, count: 2, listed });
});

it("compares as far as a damaged log goes", async (context) => {
  for (const [key, bytes] of s3.objects) {
    if (firstUploads.has(key) || parseArchiveKey(key) === undefined) continue;
    s3.objects.set(key, Buffer.from("torn"));
    context.after(() => s3.objects.set(key, bytes));
  }
  assert.partialDeepStrictEqual(await compareSource("WRONG"), { count: 2, listed });
});

it("uses nothing from after the source's term, and no backup of another cluster", async (context) => {
  assert.equal((await compareSource("WRONG", { term: rank.term - 1 }))?.upTo, 3);
  assert.equal(await compareSource("WRONG", { term: 1 }), undefined);
  s3.objectMetadata.delete(backup);
  context.after(() => s3.objectMetadata.set(backup, metadata));
  assert.equal(await compareSource("WRONG"), undefined);
});

it("the runbook brings the right value back in the next generation", async () => {
  // To `revert`, a value that the log does not have looks the same however it came about.
  await cluster.put("/balance", "WRONG-VALUE");
  await cluster.restore();
  cluster.usesSnapshot = true;
  const point = ["--key", "/balance", "--before-revision", 14];
  assert.equal((await cluster.run(["get", ...point])).stdout.trim(), "/balance\nRIGHT-VALUE");
  const { exitCode, stderr } = await cluster.run(["revert", ...point, "--confirm", "dev"]);
  assert.equal(exitCode, 0, stderr);
  assert.equal(await etcd.etcdctl(member, "get", "/balance"), "/balance\nRIGHT-VALUE");
});
