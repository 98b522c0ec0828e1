/** Tests that one changed byte in a follower's snapshot does not reach the past keys. */

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { parseArchiveKey } from "../../../../scripts/agent/cluster/archiveKey.ts";
import { parseBackupKey } from "../../../../scripts/agent/cluster/backupKey.ts";
import { buildLeaderReportKey } from "../../../../scripts/agent/cluster/leaderReports.ts";
import { readPastKeys } from "../../../../scripts/agent/history/pastKeys.ts";
import { setUpArchiveCluster } from "../../../support/agent/archiveCluster.ts";
import { queryStatusWithRetry } from "../../../support/agent/archiveSupport.ts";
import { allocateRoster } from "../../../support/etcd/addresses.ts";
import { ensureDefaultEtcd } from "../../../support/etcd/etcdPrograms.ts";

const etcdFolder = await ensureDefaultEtcd();
const folder = mkdtempSync(join(tmpdir(), "etcd-damaged-snapshot-"));
after(() => {
  rmSync(folder, { recursive: true, force: true });
});

/** A snapshot as Latin-1 text, and the keys that etcd had at its revision. */
interface Saved {
  readonly snapshot: string;
  readonly index: number;
  readonly revision: number;
  readonly keys: readonly unknown[];
}

describe("the keys are as etcd had them", () => {
  const { etcd, bucket, s3, ...cluster } = setUpArchiveCluster(folder, etcdFolder);
  const record = { generation: 1, roster: allocateRoster("m1") };
  const saved = new Map<string, Saved>();

  before(async () => {
    const [member = assert.fail()] = await etcd.form(["m1"], ["--unsafe-no-fsync"]);
    const put = async (key: string, value: string, more = {}) =>
      etcd.call(member, "kv/put", { key: btoa(key), value: btoa(value), ...more });
    const save = async (name: string): Promise<void> => {
      const file = join(folder, "saved.db");
      await etcd.etcdctl(member, "snapshot", "save", file);
      const { kvs } = (await etcd.call(member, "kv/range", { key: "AA==", range_end: "AA==" })) as {
        kvs: { key: string; value?: string; lease?: string }[];
      };
      const { raftAppliedIndex } = await queryStatusWithRetry(etcd, member);
      await cluster.inBucket(1, raftAppliedIndex);
      saved.set(name, {
        index: Number(raftAppliedIndex),
        snapshot: readFileSync(file, "latin1"),
        revision: Number(await cluster.revisionOf(member)),
        keys: kvs.map(({ key, value = "", lease = "0" }) => [key, value, lease]),
      });
    };
    for (const ID of [100, 200]) await etcd.call(member, "lease/grant", { ID, TTL: 9000 });
    await put("/gone/k1", "x");
    await put("/kept", "KEPT");
    await put("/lock/1", "", { lease: 200 });
    await put("/lock/2", "", { lease: 100 });
    const { rank } = await cluster.backUp(member, 1);
    const report = { member: "m1", leader: "m1", generation: 1, term: rank.term };
    s3.objects.set(buildLeaderReportKey(report), Buffer.of());
    cluster.keep(member, 1);
    await put("/leased", "LEASED", { lease: 100 });
    await etcd.call(member, "kv/deleterange", { key: btoa("/gone/"), range_end: btoa("/gone0") });
    await etcd.call(member, "lease/revoke", { ID: 200 });
    await save("plain");
    await cluster.backUp(member, 1);
    await put("/kept", "", { ignore_value: true });
    await save("ignoreValue");
    await cluster.backUp(member, 1);
    await put("/leased", "AGAIN", { ignore_lease: true });
    await save("ignoreLease");
    await etcd.end();
  });

  // In a stored key, `0d` is the field of the lease, with lease 100.
  for (const [title, name, from, to, replays] of [
    ["from an intact snapshot, without a replay", "plain", "LEASED", "LEASED", 0],
    ["despite a changed lease", "plain", "LEASED0d", "LEASED0e", 1],
    ["despite another key in a range's deletion", "plain", "/gone/k1", "/gone/k3", 1],
    ["despite another lease's key in a revocation", "plain", "/lock/1", "/lock/2", 1],
    ["despite a changed value after ignore_value", "ignoreValue", "KEPT", "KEPU", 1],
    ["despite a changed lease after ignore_lease", "ignoreLease", "AGAIN0d", "AGAIN0e", 1],
  ] as const) {
    it(title, async (t) => {
      const { snapshot, index, revision, keys } = saved.get(name) ?? assert.fail();
      assert.ok(snapshot.includes(from));
      // The bucket as it was when the snapshot was saved.
      for (const [key, body] of [...s3.objects]) {
        const isLater =
          (parseBackupKey(key)?.rank.index ?? 0) >= index ||
          (parseArchiveKey(key)?.first ?? 0) > index;
        if (!isLater) continue;
        s3.objects.delete(key);
        t.after(() => s3.objects.set(key, body));
      }
      const saveSnapshot = async (file: string) =>
        writeFile(file, snapshot.replaceAll(from, to), "latin1");
      const workDir = {
        folder,
        etcdFolder,
        replays: 0,
        minLogBytes: 0,
        log: () => undefined,
        live: { index: 0, uploadSeconds: 0, saveSnapshot },
        checkRoom: (_: unknown, logBytes: number) =>
          Promise.resolve(void (workDir.replays += Number(logBytes > 0))),
      };
      const request = { prefix: "", moment: { beforeRevision: revision + 1 } };
      const past = await readPastKeys(bucket, record, request, workDir);
      assert.deepEqual(
        past.keys.map(({ key, value, lease }) => [key, value, lease]),
        keys,
      );
      assert.equal(workDir.replays, replays);
    });
  }
});
