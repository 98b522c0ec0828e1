/** Tests that a backup which reached an earlier copy does not count for a new one. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { statusResponseSchema } from "../../../../components/contract/api/agentResponses.ts";
import type { UpkeepState } from "../../../../scripts/agent/upkeep/upkeepState.ts";
import { UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";
import { scaleDeadline } from "../../../support/deadline.ts";

const cluster = new UpkeepCluster(1, 2 ** 28);

async function takeBackup(): Promise<void> {
  const { exitCode, stderr } = await cluster.agent("m1", "backup", "--reason", "asked");
  assert.equal(exitCode, 0, stderr);
}

async function isNewestBackupCopied(): Promise<boolean> {
  await cluster.look("m1");
  const { stdout } = await cluster.agent("m1", "status");
  const { newest, copy } = statusResponseSchema.parse(JSON.parse(stdout)).upkeep ?? {};
  assert.ok(newest !== undefined && copy !== undefined);
  return copy.copiedAt === newest.takenAt;
}

void describe("the backup's copies", { timeout: scaleDeadline(300_000) }, () => {
  before(async () => {
    cluster.cloud.isReplicating = true;
    await cluster.start();
  });
  after(() => cluster.stop());

  void it("an earlier release's backup counts for the second region", async () => {
    cluster.desireCopies(undefined);
    await takeBackup();
    cluster.desireCopies(["eu-west-1"]);
    assert.equal(await isNewestBackupCopied(), true);
  });

  for (const destinations of [
    ["eu-west-1", "arn:aws:s3:::first"],
    ["eu-west-1", "arn:aws:s3:::second"],
    ["eu-west-2", "arn:aws:s3:::second"],
  ]) {
    void it(`${destinations.join(" and ")} wait for the next backup, even after a reboot`, async () => {
      cluster.desireCopies(destinations);
      assert.equal(await isNewestBackupCopied(), false);
      cluster.forget("m1");
      assert.equal(await isNewestBackupCopied(), false);
      await takeBackup();
      assert.equal(await isNewestBackupCopied(), true);
    });
  }

  void it("the copy that remains needs no new backup", async () => {
    cluster.desireCopies(["arn:aws:s3:::second"]);
    assert.equal(await isNewestBackupCopied(), true);
  });

  void it("nothing is thinned out until the proven backup has reached the copy", async () => {
    const runUpkeep = async () => {
      assert.deepEqual((await cluster.upkeep("m1")).problems, {});
      const file = join(cluster.root("m1"), "run/etcd-cluster/upkeep.json");
      const { drilled, thinned } = JSON.parse(readFileSync(file, "utf8")) as UpkeepState;
      return { isProven: drilled?.proven !== undefined, isThinned: thinned !== undefined };
    };
    cluster.cloud.isReplicating = false;
    assert.deepEqual(await runUpkeep(), { isProven: true, isThinned: false });
    assert.equal(await cluster.look("m1"), false);
    cluster.cloud.isReplicating = true;
    assert.deepEqual(await runUpkeep(), { isProven: true, isThinned: true });
  });
});
