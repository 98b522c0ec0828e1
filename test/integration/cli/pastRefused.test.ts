/** Tests `history`, `get` and `revert` after a transaction that etcd has refused. */

import assert from "node:assert/strict";
import { after, describe, test } from "node:test";
import { defaultEtcdVersion } from "../../../components/contract/limits/etcdVersions.ts";
import { bytes, startArchivedCluster } from "../../support/etcd/archivedCluster.ts";
import { beforeRelease } from "../../support/repetitions.ts";

type Cluster = Awaited<ReturnType<typeof startArchivedCluster>>;

const now = (): string => new Date().toISOString();
const differs = /the replay differs from what the cluster had/;

async function readKeys(cluster: Cluster, prefix: string, revision = 0): Promise<string> {
  const stored = await cluster.read(prefix, revision);
  return stored.flatMap(({ key, value }) => [key.toString(), value.toString()]).join("\n");
}

/** Sends a put together with a read of a compacted revision. */
async function sendRefusedPut(cluster: Cluster, key: string, revision: number): Promise<void> {
  const put = { request_put: { key: bytes(key), value: bytes("refused") } };
  const success = [put, { request_range: { key: bytes(key), revision } }];
  await assert.rejects(cluster.client.kv.txn({ success }), /has been compacted/);
}

/** Updates three keys in turn, by compare-and-swap. */
async function swapInTurn(cluster: Cluster, prefix: string, count: number): Promise<void> {
  const seen = ["0", "0", "0"];
  for (let n = 0; n < count; n += 1) {
    const key = bytes(`${prefix}${n % 3}`);
    const { succeeded, header } = await cluster.client.kv.txn({
      compare: [{ key, target: "Mod", result: "Equal", mod_revision: seen[n % 3] }],
      success: [{ request_put: { key, value: bytes(String(n)) } }],
    });
    assert.ok(succeeded);
    seen[n % 3] = header.revision;
  }
}

describe("etcd 3.6, whose replay applies the transaction", async () => {
  const cluster = await startArchivedCluster("3.6.17");
  after(async () => cluster.stop());

  for (const evidence of ["log", "live cluster", "next backup"]) {
    const options = evidence === "log" ? {} : beforeRelease;
    test(`the ${evidence} shows that the replay differs`, options, async () => {
      const prefix = `/${evidence}/`;
      const good = await cluster.put(`${prefix}key`, "good");
      await cluster.client.kv.compact({ revision: good });
      await cluster.uploaded();
      await cluster.backUp();
      cluster.uploader.storesReadings = evidence === "log";
      cluster.hasLiveReading = evidence === "live cluster";
      const since = now();
      await sendRefusedPut(cluster, `${prefix}refused`, good - 1);
      // After the fourth swap the revisions agree for a moment, so a reading must come before it.
      await cluster.uploaded();
      await swapInTurn(cluster, prefix, 30);
      await cluster.uploaded();
      const at = now();
      const bad = await cluster.put(`${prefix}key`, "bad");
      await cluster.uploaded();
      if (evidence === "next backup") await cluster.backUp();
      const stored = await readKeys(cluster, prefix);

      const history = await cluster.run(["history", "--since", since]);
      assert.match(history.stderr, /INCOMPLETE: changes from .* may be missing or wrong, because/);
      const get = await cluster.run(["get", "--prefix", prefix, "--at", at, "--json"]);
      assert.match(get.stderr, differs);
      const { mismatch } = JSON.parse(get.stdout) as { mismatch: { agreedRevision: number } };
      assert.equal(mismatch.agreedRevision, good);
      const revert = ["revert", "--prefix", prefix, "--confirm", "dev"];
      for (const point of [
        ["--at", at],
        ["--before-revision", bad],
      ]) {
        const { stderr, exitCode } = await cluster.run([...revert, ...point]);
        assert.match(stderr, differs);
        assert.deepEqual([exitCode, await readKeys(cluster, prefix)], [1, stored]);
      }
      const restorePoint = await cluster.findRestorePoint({ at: Date.parse(at) });
      assert.notEqual(restorePoint.mismatch, undefined);

      // The remedy that the message names.
      assert.ok(get.stderr.includes(`choose --before-revision ${good + 1} or earlier`));
      const { exitCode } = await cluster.run([...revert, "--before-revision", good + 1]);
      assert.deepEqual([exitCode, await readKeys(cluster, prefix)], [0, `${prefix}key\ngood`]);
    });
  }

  test("a long log of an earlier release is checked against the live cluster or the next backup", async () => {
    const good = await cluster.put("/long/key", "good");
    await cluster.client.kv.compact({ revision: good });
    await cluster.uploaded();
    await cluster.backUp();
    cluster.uploader.storesReadings = false;
    cluster.hasLiveReading = true;
    await sendRefusedPut(cluster, "/long/refused", good - 1);
    await swapInTurn(cluster, "/long/", 30);
    await cluster.uploaded();
    const [at, stored] = [now(), await readKeys(cluster, "/long/")];
    await cluster.put("/filler", "");
    await cluster.uploaded();
    // More log than is read ahead, then entries without a revision, each of which hides a lost one.
    for (let n = 0; n < 14; n += 1) await cluster.put("/filler", "x".repeat(2 ** 20));
    for (let n = 0; n < 30; n += 1) await cluster.client.leaseClient.leaseGrant({ TTL: 3600 });
    await cluster.client.kv.compact({ revision: await cluster.revision() });
    await cluster.uploaded();
    const assertRefused = async () => {
      const revert = ["revert", "--prefix", "/long/", "--at", at, "--confirm", "dev"];
      const { stderr, exitCode } = await cluster.run(revert);
      assert.deepEqual([exitCode, await readKeys(cluster, "/long/")], [1, stored]);
      assert.match(stderr, differs);
    };
    await assertRefused();
    await cluster.backUp();
    cluster.hasLiveReading = false;
    await assertRefused();
    const { lines } = await cluster.findRestorePoint({ at: Date.parse(at) });
    assert.match(lines.join("\n"), /WARNING: .* this restore point is not fully checked/);
  });

  test("no difference is reported while clients write without a pause", beforeRelease, async () => {
    cluster.uploader.storesReadings = true;
    cluster.hasLiveReading = true;
    await cluster.uploaded();
    await cluster.backUp();
    const [since, revision] = [now(), await cluster.revision()];
    const done = new AbortController();
    const writers = ["a", "b", "c"].map(async (name) => {
      while (!done.signal.aborted) await cluster.put(`/busy/${name}`, "");
    });
    try {
      await cluster.uploaderRounds(3);
      const { stdout, stderr } = await cluster.run(["history", "--since", since, "--json"]);
      assert.deepEqual((JSON.parse(stdout) as { missing: unknown }).missing, [], stderr);
      const args = ["--prefix", "/busy/", "--before-revision", revision + 2];
      assert.equal((await cluster.run(["revert", ...args])).exitCode, 4);
    } finally {
      done.abort();
      await Promise.all(writers);
    }
  });
});

describe("etcd 3.7, after a compaction in the log", async () => {
  const cluster = await startArchivedCluster(defaultEtcdVersion);
  after(async () => cluster.stop());
  const since = now();
  await cluster.put("/a", "1");
  await cluster.client.kv.compact({ revision: await cluster.put("/a", "2") });
  await sendRefusedPut(cluster, "/refused", 2);
  await cluster.put("/a", "good");
  // The log alone does not say whether the lock was taken before the time or after it.
  const lockIfVersionIs = async (version: number) =>
    cluster.client.kv.txn({
      compare: [{ key: bytes("/lock"), target: "Version", result: "Equal", version }],
      success: [{ request_put: { key: bytes("/lock") } }],
    });
  await lockIfVersionIs(5);
  await cluster.uploaded();
  const [at, expected] = [now(), await readKeys(cluster, "/")];
  await lockIfVersionIs(0);
  await cluster.client.kv.compact({ revision: await cluster.put("/a", "bad") });
  await cluster.uploaded();

  test("history and get have what etcd had", async () => {
    const { stdout } = await cluster.run(["history", "--since", since, "--values", "--json"]);
    const { changes, missing } = JSON.parse(stdout) as {
      changes: { revision: number; key: string; value: string }[];
      missing: unknown;
    };
    assert.deepEqual(
      [changes.map(({ revision, key, value }) => `${revision} ${key}=${value}`), missing],
      [["2 /a=1", "3 /a=2", "4 /a=good", "5 /lock=", "6 /a=bad"], []],
    );
    const get = await cluster.run(["get", "--prefix", "/", "--before-revision", 5]);
    assert.equal(get.stdout, expected);
  });

  test("get --at and revert --at replay once, and take no snapshot that is compacted", async () => {
    const run = async (...args: string[]) => {
      Object.assign(cluster, { usesSnapshot: true, replays: 0, snapshots: 0 });
      const { stdout } = await cluster.run([...args, "--prefix", "/", "--at", at]);
      assert.deepEqual([cluster.replays, cluster.snapshots], [1, 0]);
      return stdout;
    };
    assert.equal(await run("get"), expected);
    await run("revert", "--confirm", "dev");
    assert.equal(await readKeys(cluster, "/"), expected);
  });
});
