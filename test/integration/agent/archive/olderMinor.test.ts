/** Tests that the backups and log of an older minor of etcd restore into a new default cluster. */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { ensureEtcdBuilt, getEtcdBinFolder } from "../../../../lab/toolchain/artifacts.ts";
import { checkDatabase } from "../../../../scripts/agent/adapters/datadir/database.ts";
import { setUpArchiveCluster } from "../../../support/agent/archiveCluster.ts";
import { queryStatusWithRetry } from "../../../support/agent/archiveSupport.ts";
import { EtcdProcesses, type Member } from "../../../support/etcd/etcdProcesses.ts";
import { ensureDefaultEtcd } from "../../../support/etcd/etcdPrograms.ts";

const base = mkdtempSync(join(tmpdir(), "etcd-older-minor-"));
after(() => {
  rmSync(base, { recursive: true, force: true });
});

const defaultPrograms = await ensureDefaultEtcd();
const encode = (text: string): string => Buffer.from(text).toString("base64");

for (const version of ["3.5.36", "3.6.17"] as const) {
  const programs = getEtcdBinFolder(await ensureEtcdBuilt(version, () => undefined), version);

  describe(`a cluster of etcd ${version}`, () => {
    const folder = join(base, version);
    const old = setUpArchiveCluster(folder, programs);
    const { etcd } = old;
    const current = new EtcdProcesses(folder, defaultPrograms);
    after(async () => current.end());

    /** Updates a key only if it is unchanged since a revision; returns the new revision. */
    async function swap(member: Member, key: string, since: bigint): Promise<bigint> {
      const answer = (await etcd.call(member, "kv/txn", {
        compare: [{ key: encode(key), target: "MOD", mod_revision: String(since) }],
        success: [{ request_put: { key: encode(key), value: encode(`after ${since}`) } }],
      })) as { succeeded?: boolean; header: { revision: string } };
      assert.equal(answer.succeeded, true);
      return BigInt(answer.header.revision);
    }

    /** Writes one of each kind: a leased key, a user, a deletion, swaps and a compaction. */
    async function writeAllKinds(member: Member, name: string): Promise<void> {
      const lease = BigInt(await old.lease(member, "5000")).toString(16);
      await etcd.etcdctl(member, "put", `--lease=${lease}`, `${name}/leased`, "1");
      await etcd.etcdctl(member, "user", "add", name, "--no-password");
      await etcd.put(member, `${name}/deleted`, "1");
      await etcd.etcdctl(member, "del", `${name}/deleted`);
      let revision = await etcd.put(member, `${name}/swapped`, "0");
      await etcd.etcdctl(member, "compact", "--physical", String(revision));
      for (let n = 0; n < 5; n += 1) revision = await swap(member, `${name}/swapped`, revision);
    }

    /** Restores a file with the default etcd; returns what clients see, once it takes writes. */
    async function readRestored(file: string, name: string, revision: bigint): Promise<object> {
      assert.equal(await checkDatabase(file, defaultPrograms), undefined);
      const member = await old.restored(file, name, { using: current });
      await current.worksLike(member, "3.7");
      const seen = await old.everything(member, revision);
      assert.equal(await current.put(member, "next", "1"), revision + 1n);
      await current.stop(member, "SIGKILL");
      return seen;
    }

    it("is restored by the default etcd, from a backup alone and with the log", async () => {
      const [only] = await old.fresh(["m1"]);
      assert.ok(only !== undefined);
      await writeAllKinds(only, "before");
      const backup = await old.backUp(only, 1);
      const backedUp = await old.everything(only, BigInt(backup.revision));
      old.keep(only, 1);
      // A restart logs the member's attributes again, which 3.5 does in a format that 3.7 lacks.
      await etcd.stop(only);
      etcd.start(only, [only], "existing");
      await etcd.serving(only);
      await writeAllKinds(only, "after");
      const revision = await old.revisionOf(only);
      const expected = await old.everything(only, revision);
      await old.inBucket(1, (await queryStatusWithRetry(etcd, only)).raftAppliedIndex);
      await etcd.stop(only, "SIGKILL");

      const file = join(folder, "downloaded.db");
      writeFileSync(file, old.s3.objects.get(backup.key) ?? "");
      assert.deepEqual(await readRestored(file, "backup", BigInt(backup.revision)), backedUp);

      const recovered = await old.recover(backup, defaultPrograms);
      assert.deepEqual([recovered.problems, recovered.revision], [[], revision]);
      assert.deepEqual(await readRestored(recovered.file, "replayed", revision), expected);
    });

    it("has applied a transaction that a follower refused: the default etcd's replay says that it differs", async () => {
      const members = await old.fresh(["m2", "m3", "m4"]);
      const leader = await etcd.leading(members);
      const follower = members.find((member) => member !== leader);
      assert.ok(follower !== undefined);
      const compacted = await etcd.put(leader, "key", "1");
      await etcd.etcdctl(leader, "compact", String(compacted));
      const backup = await old.backUp(leader, 2);
      const key = encode("refused");
      const success = [{ request_put: { key } }, { request_range: { key, revision: "1" } }];
      await assert.rejects(etcd.call(follower, "kv/txn", { success }), /compacted/);
      const revision = await swap(leader, "key", compacted);
      const { raftAppliedIndex } = await queryStatusWithRetry(etcd, leader);
      old.keep(leader, 2);
      await old.inBucket(2, raftAppliedIndex);
      await etcd.end();

      const { mismatch } = await old.recover(backup, defaultPrograms);
      assert.deepEqual(
        [mismatch?.replayed, mismatch?.live],
        [Number(revision) - 1, Number(revision)],
      );
      const bySameMinor = await old.recover(backup);
      assert.deepEqual([bySameMinor.mismatch, bySameMinor.revision], [undefined, revision]);
    });
  });
}
