/** Tests what the commands say about the time of a write whose upload was late. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { KeyHistoryEntry } from "../../../components/contract/api/pastKeys.ts";
import { describeRestorePoint } from "../../../scripts/cli/recovery/restorePoint.ts";
import { putBackupFile } from "../../support/agent/archiveSupport.ts";
import { startArchivedCluster } from "../../support/etcd/archivedCluster.ts";
import { allRepetitions } from "../../support/repetitions.ts";

const cluster = await startArchivedCluster();
after(async () => cluster.stop());

const iso = (time: number): string => new Date(time).toISOString();

/** Longer than a range of time that is given as its end. */
const delayMs = 2100;

async function whileUploadPauses<T>(action: () => Promise<T>): Promise<T> {
  await cluster.uploaded();
  // The upload has just ended a round, so none of its calls to etcd is under way.
  await cluster.uploaderRounds(1);
  const { promise, resolve } = Promise.withResolvers<undefined>();
  cluster.uploader.pause = promise;
  const result = await action().finally(() => {
    resolve(undefined);
  });
  await cluster.uploaded();
  return result;
}

async function listChanges(...args: string[]): Promise<KeyHistoryEntry[]> {
  const { stdout } = await cluster.run(["history", "--json", "--values", ...args]);
  return (JSON.parse(stdout) as { changes: KeyHistoryEntry[] }).changes;
}

test("a write during a pause of the upload has a range, and --at inside it warns", async () => {
  await cluster.put("/a/key", "old");
  // With 14, the late upload takes several objects, and more than is read ahead otherwise.
  const fillers = allRepetitions ? 14 : 2;
  const { sent, revision, at } = await whileUploadPauses(async () => {
    for (let n = 0; n < fillers; n += 1) await cluster.put("/filler", "x".repeat(2 ** 20));
    const write = { sent: Date.now(), revision: await cluster.put("/a/key", "good") };
    await sleep(delayMs);
    const time = Date.now();
    const { lines } = await cluster.findRestorePoint({ at: time });
    assert.match(lines.join("\n"), /WARNING: .* writes from before that time may be missing/);
    return { ...write, at: time };
  });
  const [, change = assert.fail()] = await listChanges("--prefix", "/a/", "--until", iso(at));
  const { earliestAt = NaN } = change;
  assert.deepEqual([change.value, earliestAt <= sent, at < change.at], ["good", true, true]);
  const range = `${iso(earliestAt)}..${iso(change.at)}`;
  assert.ok((await cluster.run(["history", "--prefix", "/a/"])).stdout.includes(` ${range} `));

  const warning = `WARNING: --at lies inside the time of revision ${revision}, ${range}. `;
  const get = await cluster.run(["get", "--prefix", "/a/", "--at", iso(at)]);
  assert.deepEqual([get.stdout, get.stderr.includes(warning)], ["/a/key\nold", true]);
  const revert = await cluster.run(["revert", "--prefix", "/a/", "--at", iso(at)]);
  assert.ok(revert.stdout.includes(warning), revert.stdout);
  const plan = describeRestorePoint(await cluster.findRestorePoint({ at }), String(at));
  assert.match(
    plan,
    new RegExp(`WARNING: --at lies inside the time of revision ${revision - fillers}`),
  );
  assert.match(plan, /^lost: .* keys, the first no later than \S+Z$/m);
  const later = await cluster.run(["get", "--prefix", "/a/", "--at", iso(change.at)]);
  assert.deepEqual([later.stdout, later.stderr.includes("WARNING")], ["/a/key\ngood", false]);
});

test("a write is no later than a backup that has it, so history and --at agree", async () => {
  const at = await whileUploadPauses(async () => {
    await cluster.put("/b/key", "new");
    await cluster.backUp();
    return Date.now();
  });
  const [change = assert.fail()] = await listChanges("--prefix", "/b/");
  assert.ok(change.at <= at, `${iso(change.at)} is after ${iso(at)}`);
  const get = async (time: number) =>
    (await cluster.run(["get", "--prefix", "/b/", "--at", iso(time)])).stdout;
  assert.deepEqual([await get(change.at - 1), await get(change.at)], ["", "/b/key\nnew"]);
  assert.deepEqual(await listChanges("--prefix", "/b/", "--since", iso(change.at)), [change]);
});

test("the range of a write after an idle period starts with the last check for writes", async () => {
  await cluster.uploaded();
  const idleSince = Date.now();
  await cluster.uploaderRounds(3);
  await cluster.put("/c/key", "");
  await cluster.uploaded();
  const [{ at, earliestAt = at } = assert.fail()] = await listChanges("--prefix", "/c/");
  assert.ok(earliestAt >= idleSince);
});

test("--until lists the writes that came while backups were being saved", async () => {
  const files = ["first", "second"].map((name) => join(cluster.etcd.folder, `${name}.db`));
  for (const file of files) {
    await cluster.etcd.etcdctl(cluster.member, "snapshot", "save", file);
    await cluster.put("/d/key", file);
  }
  await cluster.uploaded();
  const until = Date.now();
  for (const file of files) {
    await putBackupFile(file, { member: "m1", generation: 1, takenAt: until + 2000 }, cluster.s3);
  }
  const changes = await listChanges("--prefix", "/d/", "--until", iso(until));
  assert.deepEqual(
    changes.map(({ value }) => value),
    files,
  );
});
