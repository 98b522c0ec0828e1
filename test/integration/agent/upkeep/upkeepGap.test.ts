/** Tests the backup for a log archive that is behind, with the bundled agent and a real etcd. */

import assert from "node:assert/strict";
import { mkdirSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { stallDrill } from "../../../e2e/faults/harness/stalledDrill.ts";
import { UpkeepCluster, type Upkeep } from "../../../support/agent/upkeepCluster.ts";
import { until } from "../../../support/poll.ts";

describe("a leader's upkeep", () => {
  const cluster = new UpkeepCluster(1, 2 ** 28, { journalSeconds: 1 });
  const runFolder = join(cluster.root("m1"), "run/etcd-cluster");
  const listReasons = (): (string | undefined)[] =>
    cluster.cloud.backups().map((key) => cluster.cloud.objectMetadata.get(key)?.["reason"]);
  before(() => cluster.start());
  after(() => cluster.stop());

  it("leaves its drill for a backup when the archive is behind, and blames no backup", async () => {
    await cluster.agent("m1", "backup", "--reason", "asked");
    await cluster.write("m1", "key", "value");
    const drill = stallDrill(cluster.root("m1"));
    try {
      const running = cluster.startAgent("m1", "upkeep");
      await until("the drill has begun", drill.hasBegun, 40);
      const reachedSeconds = Date.now() / 1000 - 62;
      writeFileSync(join(runFolder, "journal-gap"), "");
      utimesSync(join(runFolder, "journal-gap"), reachedSeconds, reachedSeconds);
      const left = JSON.parse((await running).stdout) as Upkeep;
      assert.deepEqual(
        [left.done.at(-1), left.problems],
        ["gave way to a backup that is due: the next run takes it", {}],
      );
    } finally {
      drill.release();
    }
    assert.equal(cluster.remembered("m1").drilled, undefined);
    assert.equal(await cluster.look("m1"), true);
    const { done, problems } = await cluster.upkeep("m1");
    assert.deepEqual([listReasons(), problems], [["asked", "gap"], {}]);
    assert.match(done.at(-1) ?? "", /^drill: .* was restored; it matches/);
    assert.equal(await cluster.look("m1"), false);
  });

  it("says so when it cannot look", async () => {
    mkdirSync(runFolder, { recursive: true });
    writeFileSync(join(runFolder, "state.json"), JSON.stringify({ state: "running" }));
    await cluster.kill("m1");
    const reason = /etcd gives no status, so no backup or drill can start: ./;
    assert.match((await cluster.agent("m1", "look")).stderr, reason);
    assert.equal(cluster.remembered("m1").problems["look"], undefined);
    await cluster.look("m1");
    assert.match(cluster.remembered("m1").problems["look"] ?? "", reason);
    cluster.forget("m1");
    assert.match((await cluster.upkeep("m1")).problems["look"] ?? "", reason);
  });
});
