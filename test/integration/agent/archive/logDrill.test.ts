/** Tests the restore drill of the log archive, with the bundled agent and a real etcd. */

import assert from "node:assert/strict";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { parseBackupKey } from "../../../../scripts/agent/cluster/backupKey.ts";
import { buildLeaderReportKey } from "../../../../scripts/agent/cluster/leaderReports.ts";
import { generateLongLog } from "../../../support/agent/archiveSupport.ts";
import { UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";
import { scaleDeadline } from "../../../support/deadline.ts";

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

/** Puts a log of one write after the backup, in place of any other; returns its key. */
function putLog(valueBytes: number): string {
  const backup = parseBackupKey(cloud.backups()[0] ?? "");
  assert.ok(backup !== undefined);
  for (const key of cloud.objects.keys()) if (key.endsWith(".log")) cloud.objects.delete(key);
  cloud.put(buildLeaderReportKey({ ...backup.rank, member: "m1", leader: "m1" }), "");
  const [object] = generateLongLog(backup, 1, valueBytes);
  assert.ok(object !== undefined);
  cloud.put(object.key, object.bytes);
  return object.key;
}

/** Runs a drill, which has to prove the backup whatever the log is like. */
async function drill(): Promise<State["drill"]> {
  cluster.forget("m1");
  assert.deepEqual((await cluster.upkeep("m1")).problems, {});
  assert.partialDeepStrictEqual(state().drilled, { proven: cloud.backups()[0], against: "live" });
  assert.deepEqual(readdirSync(join(cluster.root("m1"), "var/lib/etcd/upkeep")), []);
  return state().drill;
}

describe("the log after a backup", { timeout: scaleDeadline(300_000) }, () => {
  before(async () => {
    await cluster.start();
    await cluster.etcdctl("m1", "put", "before", "the backup");
    const { stdout } = await cluster.agent("m1", "backup", "--reason", "asked");
    const { key } = JSON.parse(stdout) as { key: string };
    const index = parseBackupKey(key)?.rank.index ?? 0;
    await cluster.etcdctl("m1", "put", `key-${index + 1}`, "value");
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

  it("fails the drill if an object is damaged, which is named", async () => {
    const key = putLog("value".length);
    cloud.put(key, "torn");
    const { ok, said } = await drill();
    assert.ok(!ok && said.includes(key), said);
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
});
