/**
 * Tests that `history` gives a replay's answer when it takes a period's revisions from etcd, that it
 * then reads little else, and that it does not believe an etcd which the log does not confirm.
 */

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { after, before, it } from "node:test";
import type { Etcd3, IRequestOp } from "etcd3";
import fc from "fast-check";
import type { LiveRevisions } from "../../../../scripts/agent/adapters/etcd/liveRevisions.ts";
import { minPinnedDatabaseBytes } from "../../../../scripts/agent/adapters/etcd/pinnedDatabase.ts";
import { parseArchiveKey } from "../../../../scripts/agent/cluster/archiveKey.ts";
import {
  createPeriodReader,
  type HistoryRun,
  type PeriodReader,
} from "../../../support/agent/periodReader.ts";
import { bytes, prefixRange, startArchivedCluster } from "../../../support/etcd/archivedCluster.ts";
import { forEachMinor } from "../../../support/etcd/etcdPrograms.ts";
import { until } from "../../../support/poll.ts";
import { beforeRelease } from "../../../support/repetitions.ts";

const seed = Number(process.env["SEED"] || 1);

/** Few keys and values, so that several requests can have made the same revision. */
const key = fc.constantFrom("/a/1", "/a/2", "/a/\xff", "/b/1", "/b/2");
const write = fc.record({ key, value: fc.option(fc.constantFrom("", "1", "2"), { freq: 3 }) });
const writes = fc.uniqueArray(write, { selector: (each) => each.key, maxLength: 3 });
const lease = fc.constantFrom("1", "2", "-3");
const step = fc.record({
  user: fc.nat(1),
  request: fc.oneof(
    write,
    fc.record({ ifExists: key, then: writes, otherwise: writes }),
    fc.record({ leased: key, lease }),
    fc.record({ revoked: lease }),
    fc.record({ prefix: fc.constantFrom("/b/", "/none/") }),
  ),
});
type Request = (typeof step extends fc.Arbitrary<infer Step> ? Step : never)["request"];

const toOperation = (each: { key: string; value: string | null }): IRequestOp =>
  each.value === null
    ? { request_delete_range: { key: bytes(each.key) } }
    : { request_put: { key: bytes(each.key), value: bytes(each.value) } };

const grantLease = (client: Etcd3, ID: string) => client.leaseClient.leaseGrant({ ID, TTL: 9000 });

async function sendRequest(client: Etcd3, each: Request): Promise<void> {
  if ("prefix" in each) await client.kv.deleteRange(prefixRange(each.prefix));
  else if ("ifExists" in each) {
    await client.kv.txn({
      compare: [{ key: bytes(each.ifExists), target: "Version", result: "Greater", version: 0 }],
      success: each.then.map(toOperation),
      failure: each.otherwise.map(toOperation),
    });
  } else if ("leased" in each) await client.kv.put({ key: bytes(each.leased), lease: each.lease });
  else if ("revoked" in each) {
    await client.leaseClient.leaseRevoke({ ID: each.revoked });
    await grantLease(client, each.revoked);
  } else if (each.value === null) await client.kv.deleteRange({ key: bytes(each.key) });
  else await client.kv.put({ key: bytes(each.key), value: bytes(each.value) });
}

function assertNoReplay({ answer, replays, lines }: HistoryRun): void {
  assert.deepEqual([replays, lines, answer.missing], [0, [], []]);
  assert.notEqual(answer.changes.length, 0);
}

const everything = { prefix: "", values: true, encoding: "base64" } as const;

await forEachMinor((version) => {
  let cluster: Awaited<ReturnType<typeof startArchivedCluster>>;
  let reader: PeriodReader;
  let [ada, bob]: Etcd3[] = [];
  let rounds = 0;

  before(async () => {
    cluster = await startArchivedCluster(version);
    reader = createPeriodReader(cluster);
    [ada, bob] = [await cluster.connect("ada"), await cluster.connect("bob")];
    for (const ID of ["1", "2", "-3"]) await grantLease(ada, ID);
  });
  after(async () => cluster.stop());

  /** Returns a time after the upload of all requests so far, and the revision then. */
  const markTime = async (): Promise<{ since: number; revision: number }> => {
    await cluster.uploaded();
    const uploadedAt = Date.now();
    await until("the clock has moved on", () => Date.now() > uploadedAt);
    return { since: Date.now(), revision: await cluster.revision() };
  };
  /** The last put is like no other, so that no revision can be from either of two rounds. */
  const runRound = async (): ReturnType<typeof markTime> => {
    for (const each of fc.sample(step, { seed: 100 * seed + (rounds += 1), numRuns: 60 }))
      await sendRequest([ada, bob][each.user] ?? assert.fail(), each.request);
    await cluster.put("/round", `round-${rounds}`);
    return markTime();
  };

  it("reads a small database", async () => {
    const { since } = await runRound();
    await runRound();
    assertNoReplay(await reader.compare({ ...everything, since }));
  });

  it("reads neither a backup nor the log of an earlier load", async () => {
    for (let size = 0; size < minPinnedDatabaseBytes; size += 2 ** 20)
      await cluster.put(`/load/${size}`, "x".repeat(2 ** 20));
    await cluster.uploaded();
    const [first, second] = [await runRound(), await runRound()];
    await runRound();
    const { since } = first;
    for (const request of [
      { ...everything, since },
      { since, until: second.since, prefix: "/a/", values: false },
    ]) {
      const run = await reader.compare(request);
      assertNoReplay(run);
      const earlier = run.downloads.filter(
        (each) => !((parseArchiveKey(each)?.committedAt ?? 0) >= since),
      );
      assert.deepEqual(
        earlier.map((each) => (cluster.s3.objects.get(each)?.length ?? NaN) < 2 ** 20),
        [true],
      );
    }
  });

  it("reads across a backup", async () => {
    const { since } = await markTime();
    await runRound();
    await cluster.backUp();
    await runRound();
    assertNoReplay(await reader.compare({ ...everything, since }));
  });

  it("tells by an earlier put's lease which revocation has deleted a key", async () => {
    await sendRequest(cluster.client, { revoked: "-3" });
    // Only the last key that the revocation deletes was put after the backup.
    for (let at = 0; at < 20; at += 1) await cluster.put(`/earlier/${at}`, "", "-3");
    await cluster.uploaded();
    await cluster.backUp();
    await cluster.put("/session", "", "-3");
    const { since } = await markTime();
    for (const [client = assert.fail(), revoked] of [
      [ada, "1"],
      [ada, "1"],
      [bob, "-3"],
      [ada, "1"],
    ] as const)
      await sendRequest(client, { revoked });
    await markTime();
    const run = await reader.compare({ since, key: "/session", values: false });
    assertNoReplay(run);
    assert.deepEqual(
      run.answer.changes.map(({ user, cause }) => [user, cause]),
      [["bob", "leaseRevoked"]],
    );
  });

  it("does not take an inexact reading for the revision", async (t) => {
    const { since: earlier } = await markTime();
    t.after(() => (cluster.uploader.blursReadings = false));
    cluster.uploader.blursReadings = true;
    const { since } = await runRound();
    await runRound();
    for (const each of [earlier, since])
      assertNoReplay(await reader.compare({ ...everything, since: each }));
  });

  it("replays if etcd has another value than the log, or lacks the last revision", async () => {
    const { since } = await runRound();
    const { revision } = await runRound();
    const rot: LiveRevisions["save"] = async (range, file) => {
      const end = await reader.live.save(range, file);
      writeFileSync(file, readFileSync(file, "latin1").replace("round-", "ROUND-"), "latin1");
      return end;
    };
    const lag: LiveRevisions["save"] = (range, file) =>
      reader.live.save({ ...range, upTo: revision - 1 }, file);
    const { answer } = await reader.read({ ...everything, since });
    for (const save of [rot, lag]) {
      const run = await reader.read({ ...everything, since }, { ...reader.live, save });
      assert.deepEqual([run.answer, run.replays], [answer, 1]);
    }
  });

  it("marks the period as incomplete if a reading contradicts it", async () => {
    const { since } = await markTime();
    const revision = await cluster.put("/contradicted", "");
    await markTime();
    const index = Number((await cluster.client.maintenance.status()).raftIndex);
    const reading = { generation: 1, index, min: revision + 1, max: revision + 1 };
    const { answer } = await reader.read({ ...everything, since }, reader.live, reading);
    assert.deepEqual(
      answer.missing.map(({ mismatch }) => mismatch),
      [{ index, replayed: revision, live: revision + 1 }],
    );
  });

  it("replays only if a revision of the period is compacted", beforeRelease, async () => {
    const { since, revision } = await markTime();
    await runRound();
    const request = { ...everything, since };
    await cluster.client.kv.compact({ revision, physical: true });
    await markTime();
    assertNoReplay(await reader.compare(request));
    const save: LiveRevisions["save"] = async (range, file) => {
      await cluster.client.kv.compact({ revision: revision + 1, physical: true });
      await markTime();
      return reader.live.save(range, file);
    };
    const { answer } = await reader.read(request);
    const meanwhile = await reader.read(request, { ...reader.live, save });
    assert.deepEqual([meanwhile.answer, meanwhile.replays], [answer, 1]);
    assert.match(meanwhile.lines.join(), /it is compacted/);
    const afterwards = await reader.read(request, reader.live);
    assert.deepEqual([afterwards.answer.changes, afterwards.lines], [answer.changes, []]);
  });

  it("replays only the part of a period that lies before a restore", beforeRelease, async () => {
    const { since } = await markTime();
    await runRound();
    await cluster.restore();
    [ada, bob] = [await cluster.connect("ada"), await cluster.connect("bob")];
    await runRound();
    const { answer, replays, lines } = await reader.compare({ since, key: "/round", values: true });
    assert.deepEqual(
      [answer.changes.map(({ value }) => value), replays, lines],
      [[`round-${rounds - 1}`, `round-${rounds}`], 1, []],
    );
  });

  /** Deletes the objects that an action's entries are uploaded in. */
  const loseLogOf = async (action: () => Promise<unknown>): ReturnType<typeof markTime> => {
    await markTime();
    const earlier = new Set(cluster.s3.objects.keys());
    await action();
    const mark = await markTime();
    for (const key of cluster.s3.objects.keys())
      if (!earlier.has(key) && parseArchiveKey(key) !== undefined) cluster.s3.objects.delete(key);
    return mark;
  };

  it(
    "misses nothing if the lost entries before a backup changed nothing",
    beforeRelease,
    async () => {
      await cluster.backUp();
      await cluster.put("/kept", "");
      const { since } = await loseLogOf(() =>
        cluster.client.kv.deleteRange({ key: bytes("/none") }),
      );
      await cluster.backUp();
      await runRound();
      assert.deepEqual(
        (await reader.read({ ...everything, since }, reader.live)).answer.missing,
        [],
      );
    },
  );

  it("reads no log that breaks off before the period", beforeRelease, async () => {
    await cluster.backUp();
    await cluster.put("/early", "");
    await loseLogOf(runRound);
    await runRound();
    const { since } = await markTime();
    const request = { since, key: "/round", values: true };
    const open = await reader.read(request, reader.live);
    assert.deepEqual(
      [open.answer.missing, open.replays, open.downloads],
      [[{ from: since }], 0, []],
    );
    await cluster.backUp();
    const savedAt = Date.now();
    await runRound();
    const { answer, replays, lines } = await reader.read(request, reader.live);
    const isUntilBackup = (to = 0): boolean => to > since && to <= savedAt;
    assert.deepEqual(
      [answer.missing.map(({ from, to }) => [from, isUntilBackup(to)]), replays, lines],
      [[[since, true]], 0, []],
    );
    assert.deepEqual(
      answer.changes.map(({ value }) => value),
      [`round-${rounds}`],
    );
  });
});
