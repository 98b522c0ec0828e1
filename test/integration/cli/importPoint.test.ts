/**
 * Tests `restore --from` with a point in time. The other cluster is a real etcd with its log
 * archive; the command's steps copy from its bucket, and the delivered agent searches and replays.
 */

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, beforeEach, mock, test } from "node:test";
import {
  buildAgentArgv,
  type AgentCommandOptions,
} from "../../../components/contract/api/agentApi.ts";
import * as responses from "../../../components/contract/api/agentResponses.ts";
import type { RestorePointRequest } from "../../../components/contract/api/pointRequest.ts";
import { bucketKeys } from "../../../components/contract/names/storage.ts";
import { readStoredAuthState } from "../../../scripts/agent/adapters/datadir/authBuckets.ts";
import { readDatabase } from "../../../scripts/agent/adapters/datadir/database.ts";
import { readRevisionsAfter } from "../../../scripts/agent/adapters/datadir/revisions.ts";
import { parseChunkEntries } from "../../../scripts/agent/adapters/datadir/wal/entries.ts";
import { WalFrameBuffer } from "../../../scripts/agent/adapters/datadir/wal/frame.ts";
import { walRecordTypes } from "../../../scripts/agent/adapters/datadir/wal/protobuf.ts";
import {
  addHashAndCommitTime,
  LogChunkPacker,
  type StampedLogChunk,
} from "../../../scripts/agent/archive/pack.ts";
import { buildArchiveKey, parseArchiveKey } from "../../../scripts/agent/cluster/archiveKey.ts";
import { parseBackupKey } from "../../../scripts/agent/cluster/backupKey.ts";
import {
  copyAndFindPoint,
  describeImportedPoint,
  planPointImport,
  type PointImport,
} from "../../../scripts/cli/recovery/importPoint.ts";
import { openImportBuckets } from "../../../scripts/cli/recovery/otherCluster.ts";
import {
  buildRollCallRecord,
  fakeMountedVolume,
  installStubs,
} from "../../support/agent/agentMachine.ts";
import { FakeS3 } from "../../support/agent/fakeS3.ts";
import { UpkeepCluster } from "../../support/agent/upkeepCluster.ts";
import { bytes, prefixRange, startArchivedCluster } from "../../support/etcd/archivedCluster.ts";
import { until } from "../../support/poll.ts";

const other = await startArchivedCluster();
const own = new UpkeepCluster(1, 2 ** 27);
after(async () => own.stop());

/** What the other cluster's clients saw, once its log was in the bucket. */
async function noteState() {
  await other.uploaded();
  const kvs = await other.read("");
  const keys = Object.fromEntries(kvs.map(({ key, value }) => [String(key), String(value)]));
  const state = { keys, revision: await other.revision(), at: Date.now() };
  await until("a later millisecond", () => Date.now() > state.at);
  return state;
}

// The first generation has three backups. The second begins with raised revisions.
await other.client.auth.userAdd({ name: "lea", password: "known" });
await other.put("/shop/a", "1");
const early = await noteState();
await other.backUp();
await other.put("/shop/b", "2");
const middle = await noteState();
await other.put("/shop/c", "3");
const beforeDeletion = await noteState();
await other.client.kv.deleteRange(prefixRange("/shop/"));
await other.client.kv.put({ key: bytes("/later"), value: bytes("4") });
const afterDeletion = await noteState();
await other.backUp();
await other.restore();
await other.put("/second", "5");
const second = await noteState();
await other.put("/second", "6");
const last = await noteState();
await other.stopArchive();
const history = new Map(other.s3.objects);
await other.stop();

await own.start();
own.cloud.pageOfKeys = 1000;
after(installStubs(own.root("m1")));
fakeMountedVolume(own.root("m1"), "vol-00000001");
mock.method(process.stderr, "write", () => true);

const theirs = new FakeS3();
for (const [key, time] of other.s3.modifiedAt) theirs.modifiedAt.set(key, time);
own.cloud.otherBuckets.set("theirs", theirs);
const backups = [...history.keys()].sort().flatMap((key) => parseBackupKey(key) ?? []);
const [firstBackup = assert.fail(), secondBackup = assert.fail()] = backups;
const log = [...history.keys()].sort().flatMap((key) => parseArchiveKey(key) ?? []);
const beforeDeletionRequest = { beforeRevision: beforeDeletion.revision + 1 };
let prefix = "";

beforeEach(() => {
  const clusterUid = randomUUID();
  prefix = bucketKeys.imported(clusterUid);
  theirs.objects.clear();
  for (const [key, body] of history) theirs.objects.set(key, body);
  const roster = buildRollCallRecord().roster.slice(0, 1);
  const members = { initial: ["m1"], joined: ["m1"], roster };
  const record = buildRollCallRecord({ clusterUid, generation: 2, ...members });
  theirs.objects.set(bucketKeys.record, Buffer.from(JSON.stringify(record)));
});

function deleteTheirs(isGone: (key: string) => boolean): void {
  for (const key of theirs.objects.keys()) if (isGone(key)) theirs.objects.delete(key);
}

const listCopies = (folder: string): string[] =>
  [...own.cloud.objects.keys()].flatMap((key) =>
    key.startsWith(prefix + folder) ? [key.slice(prefix.length)] : [],
  );

async function callAgent(argv: readonly string[]): Promise<unknown> {
  const { exitCode, stdout, stderr } = await own.agent("m1", ...argv);
  if (exitCode !== 0) throw new Error(stderr.trim().split("\n").at(-1));
  return JSON.parse(stdout);
}

async function findPoint(request: RestorePointRequest, change: Partial<PointImport> = {}) {
  const before = new Map(theirs.objects);
  const buckets = await openImportBuckets({ from: "theirs", to: "bucket" }, () =>
    Promise.resolve(own.cloud.client),
  );
  const point = "at" in request ? request : { "before-revision": request.beforeRevision };
  const needs: string[] = [];
  const first = { ...(await planPointImport(buckets, request)), ...change };
  const found = await copyAndFindPoint(first, async (listing) => {
    const argv = buildAgentArgv("imported-moment", { ...point, uid: buckets.uid, listing });
    const answer = responses.importedPointResponseSchema.parse(await callAgent(argv));
    if (answer.needs !== undefined) needs.push(answer.needs);
    return answer;
  });
  assert.deepEqual([theirs.puts, theirs.objects], [[], before]);
  return { ...found, needs, plan: describeImportedPoint(found) };
}

/** Finds a point, and reads the source that the agent prepares for it. */
async function restore(request: RestorePointRequest, change?: Partial<PointImport>) {
  const found = await findPoint(request, change);
  const { listing, attempt, point } = found;
  const cut = { copy: point.copy, "up-to": point.upTo, revision: point.revision };
  const answer = await callAgent(buildAgentArgv("prepare", { uid: attempt.uid, listing, ...cut }));
  const { source = assert.fail() } = responses.prepareResponseSchema.parse(answer);
  const file = join(own.root("m1"), "source.db");
  writeFileSync(file, own.cloud.objects.get(source.key) ?? assert.fail());
  const keys = new Map<string, string>();
  for (const { changes } of await readRevisionsAfter(file, 0, () => true)) {
    for (const { key, deleted, value } of changes) {
      if (deleted) keys.delete(key);
      else keys.set(key, String(value));
    }
  }
  // etcdutl raises the revisions with an entry that has no key.
  keys.delete("");
  return { ...found, keys: Object.fromEntries(keys), file, source };
}

test("the moment before a deletion has every key and no user, though a restore followed", async () => {
  const { keys, file, plan, needs, attempt } = await restore(beforeDeletionRequest);
  assert.deepEqual(keys, { "/shop/a": "1", "/shop/b": "2", "/shop/c": "3" });
  assert.deepEqual((await readStoredAuthState(file)).users, []);
  assert.deepEqual([needs, listCopies("backups/")], [[], [secondBackup.key]]);
  assert.deepEqual(
    listCopies("journal/").filter((key) => !key.includes("/recent/g000001-")),
    [],
  );
  assert.deepEqual(plan.replace(/ at 2\S+ by operator/g, "").split("\n"), [
    `takes the data of cluster ${attempt.uid} from theirs, as it was before revision 5: its revision 4 of generation 1`,
    "last change kept: revision 4: put /shop/c",
    "first change since: revision 5: delete 3 keys: /shop/a, …",
  ]);
});

test("a time is found in each generation, whatever earlier imports have left", async () => {
  for (const state of [second, afterDeletion, beforeDeletion, early]) {
    assert.deepEqual((await restore({ at: state.at })).keys, state.keys);
  }
  const raised = await restore({ beforeRevision: second.revision + 1 });
  assert.deepEqual([raised.keys, raised.point.generation], [second.keys, 2]);
});

test("an earlier import's objects are not used once the other bucket lacks them", async () => {
  await findPoint(beforeDeletionRequest);
  deleteTheirs((key) => key.startsWith("journal/m1/") && !key.includes("/leaders/"));
  await assert.rejects(
    findPoint(beforeDeletionRequest),
    /in the other cluster, the bucket lacks the log after revision 2 of generation 1: choose an earlier revision, or a backup$/,
  );
});

test("more log is copied if the search needs it, and no earlier copy stands in for it", async () => {
  await findPoint(beforeDeletionRequest);
  const { keys, needs } = await restore(beforeDeletionRequest, { logCount: 0 });
  assert.deepEqual([keys, [...new Set(needs)]], [beforeDeletion.keys, ["moreLog"]]);
});

test("a damaged backup gives way to the one before it, until there is none", async () => {
  theirs.objects.set(secondBackup.key, Buffer.from("damaged"));
  const { keys, needs, point } = await restore({ at: middle.at });
  assert.deepEqual([keys, needs, point.copy], [middle.keys, ["olderBackup"], firstBackup.key]);
  theirs.objects.set(firstBackup.key, Buffer.from("damaged"));
  await assert.rejects(findPoint({ at: middle.at }), {
    message:
      "theirs has no usable backup from before that point (2 tried): choose another point, or with --copy one of `etcd-cluster backup list --from theirs`",
  });
});

test("a point before the first backup is refused, and nothing is copied", async () => {
  const oldest = new Date(firstBackup.takenAt).toISOString();
  for (const request of [{ at: firstBackup.takenAt }, { beforeRevision: 1 }]) {
    await assert.rejects(findPoint(request), {
      message: `theirs has no backup from before that point. Its oldest was taken at ${oldest}, at revision 1: choose a later point`,
    });
  }
  assert.deepEqual(listCopies(""), []);
});

test("after the log's end, a revision is refused, and a time has a warning", async () => {
  await assert.rejects(
    findPoint({ beforeRevision: last.revision + 2 }),
    RegExp(`the log in the bucket ends with revision ${last.revision} of generation 2$`),
  );
  await assert.rejects(
    findPoint({ beforeRevision: 1000 }),
    /generation 1 ends with revision 6, and a later generation can be read only from its first backup on$/,
  );
  const { keys, plan } = await restore({ at: Date.now() });
  assert.deepEqual(keys, last.keys);
  const end = new Date(log.at(-1)?.committedAt ?? 0).toISOString();
  assert.equal(
    plan.split("\n").at(-1),
    `WARNING: what that bucket has of generation 2 ends at ${end}. If that cluster had writes between then and --at, they are missing`,
  );
});

test("a time in a gap is refused, also if only a later backup shows the gap", async () => {
  const isAfter = (key: string, time: number): boolean =>
    (parseArchiveKey(key)?.committedAt ?? 0) > time;
  const refusal =
    /in the other cluster, the bucket lacks the log from entry \d+ on, which may be older than /;
  deleteTheirs((key) => isAfter(key, middle.at) && !isAfter(key, beforeDeletion.at));
  await assert.rejects(findPoint({ at: beforeDeletion.at }), refusal);
  deleteTheirs((key) => isAfter(key, middle.at));
  await assert.rejects(findPoint({ at: beforeDeletion.at }), refusal);
});

test("a time in a generation without an earlier backup does not get the generation before", async () => {
  deleteTheirs((key) => key.startsWith("backups/m1/g000002-"));
  await assert.rejects(findPoint({ at: second.at }), /generation 2 had begun by then/);
});

test("a time in a generation whose beginning has expired does not get the generation before", async () => {
  const isExpired = (key: string): boolean =>
    key.startsWith("backups/m1/g000002-") ||
    (parseArchiveKey(key)?.committedAt ?? Infinity) <= second.at;
  deleteTheirs(isExpired);
  await assert.rejects(findPoint({ at: second.at }), /generation 2 had begun by then/);
});

test("the warning gives the end of the log that counts, not of a follower's uploads", async () => {
  const ignored = log.filter(({ committedAt }) => committedAt > second.at);
  for (const object of ignored) {
    const key = buildArchiveKey({ ...object, member: "m2" });
    theirs.objects.set(key, history.get(object.key) ?? assert.fail());
    theirs.objects.delete(object.key);
  }
  const { plan } = await findPoint({ at: last.at });
  const [, end = ""] = /generation 2 ends at (\S+Z)/.exec(plan) ?? [];
  assert.ok(Date.parse(end) <= second.at, plan);
});

test("a replica's log counts without the report of its leader", async () => {
  deleteTheirs((key) => key.includes("/leaders/"));
  assert.deepEqual((await restore({ at: second.at })).keys, second.keys);
});

test("the one-minute objects serve when the one-second objects have expired", async () => {
  // An object of a second is also a valid object of a minute.
  deleteTheirs((key) => parseArchiveKey(key) !== undefined);
  for (const object of log.filter(({ isRecent }) => isRecent)) {
    const key = buildArchiveKey({ ...object, isRecent: false });
    theirs.objects.set(key, history.get(object.key) ?? assert.fail());
  }
  assert.deepEqual((await restore({ at: second.at })).keys, second.keys);
});

/**
 * Leaves of the other cluster one backup, and its later log in one object whose time is a minute
 * late. Returns that time.
 */
async function packTheirLog(change = (chunk: StampedLogChunk) => chunk): Promise<number> {
  const packedAt = afterDeletion.at + 60_000;
  deleteTheirs((key) => key !== bucketKeys.record && key !== secondBackup.key);
  const record = theirs.objects.get(bucketKeys.record) ?? assert.fail();
  const first = { ...(JSON.parse(record.toString()) as object), generation: 1 };
  theirs.objects.set(bucketKeys.record, Buffer.from(JSON.stringify(first)));
  const packer = new LogChunkPacker((pack) => {
    const { term, first, last, bytes, sha256 } = change(pack);
    const rank = { generation: 1, term: Number(term), index: Number(last) };
    const fields = { rank, first: Number(first), sha256, committedAt: packedAt, isRecent: false };
    theirs.objects.set(buildArchiveKey({ member: "m1", ...fields }), bytes);
    return Promise.resolve();
  });
  for (const { key, rank, first, committedAt, isRecent } of log) {
    if (!isRecent || rank.generation > 1 || rank.index <= secondBackup.rank.index) continue;
    const range = { term: BigInt(rank.term), first: BigInt(first), last: BigInt(rank.index) };
    const bytes = history.get(key) ?? assert.fail();
    await packer.add(addHashAndCommitTime({ ...range, bytes }, committedAt));
  }
  await packer.putIfDueWithin(Infinity);
  return packedAt;
}

const formatRange = (...times: number[]): string =>
  times.map((time) => new Date(time).toISOString()).join("..");

function assertWarnsOfRange(plan: string, range: string): void {
  assert.deepEqual(plan.split("\n").slice(2), [
    `first change since: revision 3 at ${range} by operator: put /shop/b`,
    `WARNING: --at lies inside the time of revision 3, ${range}. That change and later ones count as after --at, but may be older. --before-revision is exact`,
  ]);
}

test("a change in a one-minute object has a range of time, and --at inside it warns", async () => {
  const packedAt = await packTheirLog();
  const { plan, point } = await findPoint({ at: beforeDeletion.at });
  const { earliestAt = NaN } = point.boundary?.firstUndone ?? {};
  assert.ok(earliestAt < middle.at, plan);
  assertWarnsOfRange(plan, formatRange(earliestAt, packedAt));
  // The deletion's range starts with its own second, not with the object's first.
  const deletion = (await findPoint(beforeDeletionRequest)).point.boundary?.firstUndone;
  assert.ok((deletion?.earliestAt ?? NaN) > middle.at);
});

test("in a one-minute object of release 0.6.0, the range starts at the backup", async () => {
  const packedAt = await packTheirLog((pack) => {
    const frames = new WalFrameBuffer(0);
    for (const { message } of parseChunkEntries(pack)) frames.add(walRecordTypes.entry, message);
    return addHashAndCommitTime({ ...pack, bytes: frames.all.bytes }, pack.committedAt);
  });
  const { plan } = await findPoint({ at: beforeDeletion.at });
  assertWarnsOfRange(plan, formatRange(secondBackup.takenAt, packedAt));
});

test("the agent refuses a cut without its listing, and never takes the backup alone", async () => {
  const { attempt, point } = await findPoint(beforeDeletionRequest);
  const cut = { copy: point.copy, "up-to": point.upTo, revision: point.revision };
  const { exitCode } = await own.agent(
    "m1",
    ...buildAgentArgv("prepare", { uid: attempt.uid, ...cut }),
  );
  assert.equal(exitCode, 2);
});

test("only the same data counts as restored already, not other data at the same entry", async (t) => {
  const stored = own.cloud.objects.get(bucketKeys.record) ?? assert.fail();
  t.after(() => own.cloud.objects.set(bucketKeys.record, stored));
  const readRank = async (file: string) => {
    const { term, consistentIndex } = await readDatabase(file);
    return { generation: 1, term: Number(term), index: Number(consistentIndex) };
  };
  const first = await restore({ at: middle.at });
  const rank = await readRank(first.file);
  const source = { kind: "snapshot", ...first.source, rank, bump: 1 };
  const record = { ...(JSON.parse(stored.toString()) as object), generation: 2, source };
  own.cloud.objects.set(bucketKeys.record, Buffer.from(JSON.stringify(record)));
  const { attempt, listing, point } = first;
  const cut = { copy: point.copy, "up-to": point.upTo, revision: point.revision };
  const prepare = async (options: AgentCommandOptions<"prepare", string | number>) =>
    responses.prepareResponseSchema.parse(await callAgent(buildAgentArgv("prepare", options)));
  assert.deepEqual(await prepare({ uid: attempt.uid, listing, ...cut }), {});
  assert.deepEqual(await prepare({ copy: source.key }), {});

  // A replay adds entries of its own, and so ends where the backup after the deletion does.
  const later = (await findPoint({ beforeRevision: afterDeletion.revision + 1 })).attempt.backup;
  assert.deepEqual(later.rank, rank);
  assert.ok((await prepare({ uid: attempt.uid, copy: later.key })).source);

  // This cluster's own first generation may have a backup at that entry too.
  own.cloud.objects.set(later.key, history.get(later.key) ?? assert.fail());
  t.after(() => own.cloud.objects.delete(later.key));
  assert.ok((await prepare({ copy: later.key })).source);

  // So may a third cluster.
  const third = buildRollCallRecord({ clusterUid: randomUUID(), generation: 2 });
  theirs.objects.set(bucketKeys.record, Buffer.from(JSON.stringify(third)));
  await restore({ at: middle.at });
});
