/** Tests that a replayed log's lease checkpoints reach the snapshot. */

import assert from "node:assert/strict";
import { copyFileSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "node:test";
import { readDatabase } from "../../../scripts/agent/adapters/datadir/database.ts";
import { parseEntryRequest } from "../../../scripts/agent/adapters/datadir/wal/request.ts";
import { encodeVarintFields } from "../../../scripts/agent/adapters/datadir/wal/wireFormat.ts";
import { WalWriter } from "../../../scripts/agent/adapters/datadir/wal/writer.ts";
import { snapshotSurvivorData } from "../../../scripts/agent/backup/snapshotFromWal.ts";
import { EtcdProcesses } from "../../support/etcd/etcdProcesses.ts";
import { ensureDefaultEtcd, ensureEtcdVersion } from "../../support/etcd/etcdPrograms.ts";

const base = mkdtempSync(join(tmpdir(), "etcd-lease-checkpoints-"));
after(() => {
  rmSync(base, { recursive: true, force: true });
});

const nest = (field: number, message: Buffer): Buffer =>
  Buffer.concat([Buffer.of((field << 3) | 2, message.length), message]);

/** etcd writes a checkpoint only every five minutes, so the test encodes the request itself. */
const encodeCheckpoint = (lease: bigint, seconds: bigint): Buffer =>
  Buffer.concat([encodeVarintFields(1n), nest(11, nest(1, encodeVarintFields(lease, seconds)))]);

/** Replays one checkpoint on top of a database, as a recovery does; returns the snapshot. */
async function replayCheckpoint(database: string, programs: string, seconds: bigint) {
  const dataDirectory = mkdtempSync(join(base, "data-"));
  mkdirSync(join(dataDirectory, "member", "snap"), { recursive: true });
  copyFileSync(database, join(dataDirectory, "member", "snap", "db"));
  const { term } = await readDatabase(database);
  const log = await WalWriter.behind(dataDirectory);
  const index = log.index + 1n;
  const request = nest(4, encodeCheckpoint(7n, seconds));
  const message = Buffer.concat([encodeVarintFields(0n, term, index), request]);
  await log.add({ term, index, message });
  await log.close();
  const options = { dataDirectory, workFolder: `${dataDirectory}-work`, etcdFolder: programs };
  return (await snapshotSurvivorData({ ...options, log: () => undefined })).file;
}

it("a checkpoint changes no key", () => {
  const entry = { type: 0, term: 2n, index: 9n, data: encodeCheckpoint(7n, 1000n) };
  assert.deepEqual(parseEntryRequest(entry).effects, []);
});

// The default etcd persists checkpoints by itself, except on the data of 3.5.
for (const [name, getReplayPrograms] of [
  ["its own etcd", () => ensureEtcdVersion("3.5.36")],
  ["the default etcd", ensureDefaultEtcd],
] as const) {
  it(`a lease of 3.5, replayed by ${name}, keeps its checkpoint and a later renewal`, async (context) => {
    const folder = mkdtempSync(join(base, "etcd-"));
    const old = new EtcdProcesses(folder, await ensureEtcdVersion("3.5.36"));
    const etcd = new EtcdProcesses(folder, await getReplayPrograms());
    context.after(() => Promise.all([old.end(), etcd.end()]));
    const [first = assert.fail()] = await old.form(["m1"]);
    await old.worksLike(first, "3.5");
    await old.call(first, "lease/grant", { ID: 7, TTL: 3600 });
    await old.stop(first);
    const readRestoredTtl = async (file: string, member: string): Promise<number> => {
      const restored = etcd.member(member);
      await etcd.restore(file, restored);
      etcd.start(restored, [restored], "new");
      await etcd.serving(restored);
      const { TTL } = (await etcd.call(restored, "lease/timetolive", { ID: 7 })) as { TTL: string };
      await etcd.stop(restored);
      return Math.round(Number(TTL) / 100) * 100;
    };

    const getDatabase = (member: string): string => join(folder, member, "member", "snap", "db");
    const checkpointed = await replayCheckpoint(getDatabase("m1"), etcd.programs, 1000n);
    assert.equal(await readRestoredTtl(checkpointed, "checkpointed"), 1000);
    // A keep-alive clears the checkpoint.
    const renewed = await replayCheckpoint(getDatabase("checkpointed"), etcd.programs, 0n);
    assert.equal(await readRestoredTtl(renewed, "renewed"), 3600);
  });
}
