/**
 * Tests that a replay which drops old revisions restores what the plain replay does, as real etcds
 * serve it. `SEED` chooses other requests.
 */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "node:test";
import { readRevisionsAfter } from "../../../../scripts/agent/adapters/datadir/revisions.ts";
import { recoverFromArchive } from "../../../../scripts/agent/archive/replay.ts";
import { setUpArchiveCluster } from "../../../support/agent/archiveCluster.ts";
import { queryStatusWithRetry } from "../../../support/agent/archiveSupport.ts";
import type { Member } from "../../../support/etcd/etcdProcesses.ts";
import { forEachMinor } from "../../../support/etcd/etcdPrograms.ts";
import { createRandomClient, createSeededRandom } from "../../../support/etcd/randomClient.ts";

const seed = Number(process.env["SEED"] || 1);
const base = mkdtempSync(join(tmpdir(), "etcd-pruned-"));
after(() => {
  rmSync(base, { recursive: true, force: true });
});

await forEachMinor((version, etcdFolder) => {
  const folder = join(base, version);
  const { etcd, bucket, ...cluster } = setUpArchiveCluster(folder, etcdFolder);
  const pick = createSeededRandom(seed);
  const { act } = createRandomClient(etcd, pick);

  /** Requests whose outcome depends on old revisions, versions, leases, users and roles. */
  const sendRequest = async (member: Member, leases: string[]): Promise<unknown> => {
    const [key, user, role] = [btoa(`wide-${pick(30)}`), `user-${pick(3)}`, `role-${pick(3)}`];
    const request_put = { key, value: btoa(`${pick(10)}`.repeat(5000)), lease: leases[pick(20)] };
    const old = String(Math.max(1, Number(await cluster.revisionOf(member)) - pick(40)));
    // Nested, because etcd skips a transaction's own reads where no client awaits the answer.
    const readOld = { success: [{ request_range: { key, revision: old } }] };
    const compare = [{ key, target: "VERSION", result: "GREATER", version: pick(4) }];
    const requests = [
      ["kv/put", request_put],
      ["kv/put", request_put],
      ["kv/put", { key, ignore_value: true }],
      ["kv/txn", { success: [{ request_txn: readOld }, { request_put }] }],
      [
        "kv/txn",
        { compare, success: [{ request_delete_range: { key } }], failure: [{ request_put }] },
      ],
      [
        pick(4) > 0 ? "auth/user/add" : "auth/user/delete",
        { name: user, options: { no_password: true } },
      ],
      [pick(4) > 0 ? "auth/role/add" : "auth/role/delete", { name: role, role }],
      ["auth/user/grant", { user, role }],
      ["auth/role/grant", { name: role, perm: { permType: "WRITE", key } }],
    ] as const;
    const [method, body = {}] = requests[pick(requests.length + 3)] ?? [];
    return method === undefined ? act(member, leases) : etcd.call(member, method, body);
  };

  const describeCluster = async (member: Member) => {
    const ask = async (method: string, body: object) =>
      etcd
        .call(member, method, body)
        .then((answer) => ({ ...(answer as object), header: 0 }), String);
    const access = [0, 1, 2].flatMap((n) => [
      ask("auth/user/get", { name: `user-${n}` }),
      ask("auth/role/get", { role: `role-${n}` }),
    ]);
    const { kvs, leases, users } = (await cluster.everything(member, 0n)) as Record<
      string,
      unknown[]
    >;
    assert.ok(kvs?.length && leases?.length && users?.length, "the seed leaves too little");
    const revision = await cluster.revisionOf(member);
    return { kvs, leases, users, revision, access: await Promise.all(access) };
  };

  it("restores the same keys, versions, leases, users and roles, from live revisions only", async () => {
    const [live = assert.fail()] = await etcd.form(["m1"], ["--unsafe-no-fsync"]);
    const backup = await cluster.backUp(live, 1);
    cluster.keep(live, 1);
    const leases: string[] = [];
    // etcd refuses many of the requests, and has to refuse them again in a replay.
    for (let n = 0; n < 600; n += 1) await sendRequest(live, leases).catch(() => undefined);
    // The log ends with a deletion, whose revision no live key has.
    await etcd.put(live, "last", "1");
    await etcd.etcdctl(live, "del", "last");
    const expected = await describeCluster(live);
    const { raftAppliedIndex } = await queryStatusWithRetry(etcd, live);
    await cluster.inBucket(1, raftAppliedIndex);

    const replay = async (prunes: boolean) => {
      const workDir = { folder, etcdFolder, log: () => undefined, prunes };
      const part = { upTo: Number(raftAppliedIndex), portionEntries: prunes ? 130 : Infinity };
      const { recovered } = await recoverFromArchive(bucket, backup, backup.rank, workDir, part);
      const { file } = recovered ?? assert.fail();
      const options = ["--bump-revision=1000", "--mark-compacted"];
      const member = await cluster.restored(file, `prunes-${prunes}`, { options });
      assert.deepEqual(await describeCluster(member), {
        ...expected,
        revision: expected.revision + 1000n,
      });
      return file;
    };
    await replay(false);
    const file = await replay(true);
    const stored = await readRevisionsAfter(file, 0, () => false);
    assert.equal(stored.flatMap(({ changes }) => changes).length, expected.kvs.length + 2);

    // Restored by hand, the file must not answer for the revisions that it lacks.
    const byHand = await cluster.restored(file, "by-hand");
    const past = { key: btoa("last"), revision: String(expected.revision - 1n) };
    await assert.rejects(etcd.call(byHand, "kv/range", past), /has been compacted/);
  });
});
