/** Tests what each kind of restore does with the alarm by which `migrate out` stops all writes. */

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { z } from "zod";
import * as responses from "../../../components/contract/api/agentResponses.ts";
import { bucketKeys } from "../../../components/contract/names/storage.ts";
import type { ClusterRecord } from "../../../scripts/agent/cluster/record.ts";
import {
  AgentMachine,
  buildRollCallRecord,
  fakeMountedVolume,
  installStubs,
} from "../../support/agent/agentMachine.ts";
import { putBackupFile } from "../../support/agent/archiveSupport.ts";
import { FakeS3 } from "../../support/agent/fakeS3.ts";
import { UpkeepCluster } from "../../support/agent/upkeepCluster.ts";
import { EtcdProcesses } from "../../support/etcd/etcdProcesses.ts";
import { ensureDefaultEtcd } from "../../support/etcd/etcdPrograms.ts";
import { eventually } from "../../support/poll.ts";

const folder = mkdtempSync(join(tmpdir(), "etcd-move-alarm-"));
const etcdFolder = await ensureDefaultEtcd();
const etcd = new EtcdProcesses(join(folder, "etcd"), etcdFolder);
const cluster = new UpkeepCluster(1, 2 ** 25);
const [early, late] = [join(folder, "early.db"), join(folder, "late.db")];
const roster = buildRollCallRecord().roster.slice(0, 1);
const record = buildRollCallRecord({ initial: ["m1"], joined: ["m1"], roster });

after(installStubs(folder));
after(async () => {
  await Promise.all([etcd.end(), cluster.stop()]);
  rmSync(folder, { recursive: true, force: true });
});

before(async () => {
  await cluster.start();
  fakeMountedVolume(cluster.root("m1"), "vol-00000001");
  const [left = assert.fail()] = await etcd.form(["left"]);
  await etcd.put(left, "key", "value");
  await etcd.etcdctl(left, "snapshot", "save", early);
  await etcd.alarm(left, "ACTIVATE", BigInt("0x6d6f766564").toString(), "CORRUPT");
  await etcd.etcdctl(left, "snapshot", "save", late);
  await etcd.stop(left, "SIGKILL");
});

const putBackup = async (file: string, s3: FakeS3) =>
  (await putBackupFile(file, { member: "m1", generation: 1, takenAt: Date.now() }, s3)).key;

async function callAgent<T>(schema: z.ZodType<T>, ...words: string[]): Promise<T> {
  const { exitCode, stdout, stderr } = await cluster.agent("m1", ...words);
  assert.equal(exitCode, 0, stderr);
  return schema.parse(JSON.parse(stdout));
}

/** Starts an etcd from an object. Returns its key's value, and whether it accepts a write. */
async function tryObject(s3: FakeS3, key = ""): Promise<[string, boolean]> {
  const member = etcd.member(`restored-${randomUUID()}`);
  const file = join(folder, `${member.name}.db`);
  writeFileSync(file, s3.objects.get(key) ?? assert.fail(key));
  await etcd.restore(file, member, [`--initial-cluster=${member.name}=${member.peerUrl}`]);
  etcd.start(member, [member], "new");
  const value = await eventually(() => etcd.etcdctl(member, "get", "--print-value-only", "key"));
  const isWritable = await etcd.put(member, "key", "new").then(
    () => true,
    (error: unknown) => !String(error).includes("corrupt cluster"),
  );
  await etcd.stop(member, "SIGKILL");
  return [value.trim(), isWritable];
}

/** Copies the bucket of the cluster that was left, as `restore --from` and `backup import` do. */
async function copyOtherBucket(): Promise<string> {
  const theirs = new FakeS3();
  await putBackup(late, theirs);
  theirs.put("control/cluster.json", JSON.stringify(record));
  for (const [key, bytes] of theirs.objects)
    cluster.cloud.objects.set(bucketKeys.imported(record.clusterUid) + key, bytes);
  return record.clusterUid;
}

test("restore --from leaves the alarm behind", async () => {
  const uid = await copyOtherBucket();
  const answer = await callAgent(responses.prepareResponseSchema, "prepare", "--uid", uid);
  assert.deepEqual(await tryObject(cluster.cloud, answer.source?.key), ["value", true]);
  assert.equal(answer.isReadOnly, false);
});

test("backup import leaves the alarm behind", async () => {
  const uid = await copyOtherBucket();
  const { key } = await callAgent(responses.importResponseSchema, "import", "--uid", uid);
  assert.deepEqual(await tryObject(cluster.cloud, key), ["value", true]);
});

for (const [when, file, isReadOnly] of [
  ["before", early, false],
  ["after", late, true],
] as const) {
  test(`a cluster's own backup from ${when} the move is restored as it is, and says how`, async () => {
    const key = await putBackup(file, cluster.cloud);
    const answer = await callAgent(responses.prepareResponseSchema, "prepare", "--copy", key);
    assert.deepEqual(await tryObject(cluster.cloud, answer.source?.key), ["value", !isReadOnly]);
    assert.equal(answer.isReadOnly, isReadOnly);
  });
}

test("an automatic recovery of the cluster that was left stays read-only", async (t) => {
  const s3 = new FakeS3();
  await s3.start();
  t.after(async () => s3.stop());
  await putBackup(late, s3);
  s3.put("control/cluster.json", JSON.stringify(record));
  const machine = new AgentMachine(folder, "m1", s3.client, etcdFolder);
  for (const kind of ["attest", "propose"]) assert.equal((await machine.round()).kind, kind);
  const { source } = s3.json("control/cluster.json") as ClusterRecord;
  assert.equal(source.kind, "snapshot");
  assert.deepEqual(await tryObject(s3, source.key), ["value", false]);
});

test("survey reports the alarm, and verify names it at once", async () => {
  const survey = async () => (await callAgent(responses.surveyResponseSchema, "survey")).isMovedOut;
  assert.equal(await survey(), false);
  await cluster.restore(late);
  const { exitCode, stderr } = await cluster.agent("m1", "verify", "--timeout-seconds", "3600");
  assert.equal(exitCode, 1);
  assert.match(stderr, /m1: `migrate out` has made this cluster read-only\. .*-- alarm disarm`$/);
  assert.equal(await survey(), true);
});
