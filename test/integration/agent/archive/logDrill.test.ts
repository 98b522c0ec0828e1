/** Tests the restore drill of the log archive, with the bundled agent and a real etcd. */

import assert from "node:assert/strict";
import { mkdirSync, readdirSync, realpathSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createHash } from "node:crypto";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { buildBackupKey } from "../../../../components/contract/stored/backupKey.ts";
import {
  appendReading,
  parseChunkEntries,
} from "../../../../scripts/agent/adapters/datadir/wal/entries.ts";
import { WalFrameBuffer } from "../../../../scripts/agent/adapters/datadir/wal/frame.ts";
import { walRecordTypes } from "../../../../scripts/agent/adapters/datadir/wal/protobuf.ts";
import { buildArchiveKey, parseArchiveKey } from "../../../../scripts/agent/cluster/archiveKey.ts";
import { parseBackupKey } from "../../../../scripts/agent/cluster/backupKey.ts";
import { buildLeaderReportKey } from "../../../../scripts/agent/cluster/leaderReports.ts";
import { generateLongLog } from "../../../support/agent/archiveSupport.ts";
import { UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";
import { scaleDeadline } from "../../../support/deadline.ts";
import { beforeRelease } from "../../../support/repetitions.ts";

const cluster = new UpkeepCluster(1, 2 ** 28, {
  journalSeconds: 1,
  everyMinutes: 120,
});
const { cloud } = cluster;

interface State {
  readonly drill: { readonly ok: boolean; readonly said: string };
  readonly drilled: object;
  readonly logGrowth: { readonly bytes: number };
}

const state = (): State => cluster.remembered("m1") as unknown as State;

/**
 * Puts a log after the backup, in place of any other; returns its key. All its writes are of one
 * key, and the leader is said to have had `revision` after them.
 */
function putLog(valueBytes: number, writes = 1, revision?: number): string {
  const backup = parseBackupKey(cloud.backups().at(-1) ?? "");
  assert.ok(backup !== undefined);
  for (const key of cloud.objects.keys()) if (key.endsWith(".log")) cloud.objects.delete(key);
  cloud.put(buildLeaderReportKey({ ...backup.rank, member: "m1", leader: "m1" }), "");
  const [object] = generateLongLog(backup, writes, valueBytes, Infinity, 1);
  assert.ok(object !== undefined);
  const { term, index } = object.rank;
  const chunk = { ...object, term: BigInt(term), first: BigInt(object.first), last: BigInt(index) };
  const frames = new WalFrameBuffer(0);
  for (const { message } of parseChunkEntries(chunk)) frames.add(walRecordTypes.entry, message);
  if (revision !== undefined) appendReading(frames, { index, min: revision, max: revision });
  const { bytes } = frames.all;
  const key = buildArchiveKey({
    ...object,
    sha256: createHash("sha256").update(bytes).digest("hex"),
  });
  cloud.put(key, bytes);
  return key;
}

/** Runs a drill, which has to prove the backup whatever the log is like. */
async function drill(): Promise<State["drill"]> {
  cluster.forget("m1");
  assert.deepEqual((await cluster.upkeep("m1")).problems, {});
  assert.partialDeepStrictEqual(state().drilled, {
    proven: cloud.backups().at(-1),
    against: "live",
  });
  assert.deepEqual(readdirSync(join(cluster.root("m1"), "var/lib/etcd/upkeep")), ["drills.json"]);
  return state().drill;
}

describe("the log after a backup", { timeout: scaleDeadline(300_000) }, () => {
  before(async () => {
    await cluster.start();
    await cluster.etcdctl("m1", "put", "before", "the backup");
    await cluster.agent("m1", "backup", "--reason", "asked");
    await cluster.etcdctl("m1", "put", "key-0", "value");
  });
  after(async () => cluster.stop());

  it("is restored in a drill and compared with the live member", async () => {
    putLog("value".length);
    const { ok, said } = await drill();
    assert.match(
      said,
      /the log after it was restored up to revision 3, and matches the live cluster/,
    );
    assert.ok(ok);
  });

  it("fails the drill if it leads to other data", async () => {
    putLog("val".length);
    const { ok, said } = await drill();
    assert.match(said, /the log after it is not good: .*its keys have the hash/);
    assert.ok(!ok);
  });

  it("fails the drill if an object is damaged, which is named", beforeRelease, async () => {
    const key = putLog("value".length);
    cloud.put(key, "torn");
    const { ok, said } = await drill();
    assert.ok(!ok && said.includes(key), said);
  });

  it("fails the drill if the leader had another revision", async () => {
    putLog("value".length, 1, 2);
    const { ok, said } = await drill();
    assert.match(
      said,
      /not good: the replay differs .* revision 3, and the cluster was at most at 2$/,
    );
    assert.ok(!ok);
  });

  it("fails the drill for a gap, unless a backup has overtaken the upload meanwhile", async () => {
    const object = parseArchiveKey(putLog("value".length)) ?? assert.fail();
    const backup = parseBackupKey(cloud.backups().at(-1) ?? "") ?? assert.fail();
    const after = (entries: number) => ({ ...object.rank, index: object.rank.index + entries });
    cloud.put(buildArchiveKey({ ...object, first: after(10).index, rank: after(10) }), "later");
    assert.match((await drill()).said, /the log after it is not good: entries .* are missing/);

    const newer = buildBackupKey({ ...backup, rank: after(9) });
    cloud.asked = (key) => {
      if (key === backup.key) cloud.put(newer, "newer");
    };
    cluster.forget("m1");
    await cluster.upkeep("m1");
    cloud.asked = undefined;
    cloud.objects.delete(newer);
    assert.match(state().drill.said, /could not be tried: the upload has gone on from a newer/);
    assert.ok(state().drill.ok);
  });

  it("is measured, and makes a backup due when it is long", async () => {
    await cluster.write("m1", "large", "x".repeat(100_000));
    assert.equal(await cluster.look("m1"), false);
    const { logGrowth } = state();
    assert.ok(logGrowth.bytes >= 100_000 && logGrowth.bytes < 150_000, `${logGrowth.bytes}`);
    writeFileSync(
      join(cluster.root("m1"), "run/etcd-cluster/upkeep.json"),
      JSON.stringify({ ...state(), logGrowth: { ...logGrowth, bytes: 2 ** 27 } }),
    );
    assert.deepEqual((await cluster.upkeep("m1")).problems, {});
    assert.equal(cloud.objectMetadata.get(cloud.backups().at(-1) ?? "")?.["reason"], "grown");
    assert.equal(state().logGrowth.bytes, 0);
  });

  describe("that overwrites a key so often that a restore drops its old revisions", () => {
    const [valueBytes, writes] = [50_000, 20];
    before(async () => {
      const value = Buffer.alloc(valueBytes, "value").toString();
      for (let n = 0; n < writes; n += 1) await cluster.write("m1", "key-0", value);
      putLog(valueBytes, writes);
    });

    it("is still compared with the live member", beforeRelease, async () => {
      const { ok, said } = await drill();
      assert.match(said, /the log after it was restored up to revision 24, and matches the live/);
      assert.ok(ok);
    });

    it("fails the drill if a value has changed in the pruned database", async () => {
      const current = join(cluster.root("m1"), "opt/etcd-cluster/etcd/current");
      const programs = realpathSync(current);
      rmSync(current);
      mkdirSync(current);
      for (const name of ["etcd", "etcdctl"])
        symlinkSync(join(programs, name), join(current, name));
      // A replayed database is checked after it is pruned, and only a pruned one has this mark.
      // Its hash is appended meanwhile, so the script waits for that, and replaces it.
      const script = `#!/bin/sh
        case "$3" in */survivor/*) ! grep -q scheduledCompactRev "$3" || {
          until [ $(($(stat -c %s "$3") % 4096)) = 32 ]; do sleep 0.05; done
          truncate -s -32 "$3"; sed -i s/valuevalue/VALUEvalue/ "$3"
          openssl sha256 -binary "$3" > "$3.hash"; cat "$3.hash" >> "$3"; };; esac
        exec ${join(programs, "etcdutl")} "$@"`;
      writeFileSync(join(current, "etcdutl"), script, { mode: 0o755 });
      const { ok, said } = await drill();
      assert.match(said, /not good: dropping old revisions changes its keys at revision 24$/);
      assert.ok(!ok);
    });
  });
});
