/** Neither a damaged value nor a replay that differs gets into a generation by itself. */

import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { destroyMachinesAndVolumes } from "../../../lab/cli/fault/actions.ts";
import { corruptionTestKey, corruptValueSilently } from "../../../lab/cli/fault/corruption.ts";
import { eventually, waitFor } from "../../support/poll.ts";
import type { Cluster } from "../faults/harness/cluster.ts";
import { etcdctl, memberNow, untilAnnounced } from "../faults/harness/machine.ts";
import { untilAged, upAfterHealing } from "../faults/harness/volumes.ts";
import { run } from "../lab/support.ts";
import { putFiveKeys, readKeys, sendCompactedRead, updateKeys } from "./refusedTransaction.ts";

const recoverySeconds = 300;

async function runCommand({ environment }: Cluster, ...args: string[]) {
  return run("etcd-cluster", args, { env: environment, timeoutSeconds: 900 });
}

/** A member with a damaged value takes a backup, and later all volumes are lost. */
export async function backsUpNoDamagedValue(
  cluster: Cluster,
  context: TestContext,
  role: "leader" | "follower",
): Promise<void> {
  const bucket = cluster.bucketView();
  await waitFor("the first backup", 180, async () => {
    const { generation } = await bucket.record();
    return (await bucket.backups()).find((backup) => backup.generation === generation);
  });
  const { leader, followers } = await cluster.roles();
  const damaged = role === "leader" ? leader : (followers[0] ?? assert.fail());
  const right = await corruptValueSilently(damaged);
  const assertAllRight = async () => {
    for (const member of await cluster.members()) {
      const value = await etcdctl(member, "get", corruptionTestKey, "--print-value-only");
      assert.equal(value, right, member.name);
    }
  };
  const older = await bucket.keys("backups/");
  const choice = role === "leader" ? [] : ["--member", damaged.name];
  const { code, stderr } = await runCommand(cluster, "backup", "create", ...choice);
  context.diagnostic(stderr);
  assert.equal(code, 1);
  assert.match(stderr, new RegExp(`no backup was stored, because the keys of ${damaged.name} `));
  assert.deepEqual(await bucket.keys("backups/"), older);

  const refusedAt = Date.now();
  const noteTime = (what: string) => {
    context.diagnostic(`${what} after ${Math.round((Date.now() - refusedAt) / 1000)} s`);
  };
  await eventually(assertAllRight, 120, 1000);
  noteTime(`${damaged.name} serves the right value`);
  await waitFor("a backup that follows by itself", 180, async () =>
    (await bucket.keys("backups/")).find((key) => !older.includes(key)),
  );
  noteTime("a backup has followed");

  const { generation } = await bucket.record();
  await untilAged(cluster, ["m1", "m2", "m3"]);
  await destroyMachinesAndVolumes(await cluster.members(), cluster.region);
  await eventually(assertAllRight, recoverySeconds, 5000);
  assert.equal((await bucket.record()).generation, generation + 1);
  await eventually(async () => cluster.verify(), 120, 5000);
  await upAfterHealing(cluster);
}

/** The only member, on etcd 3.6, refuses a transaction and then loses its volume. */
export async function waitsAfterWrongReplay(cluster: Cluster, context: TestContext): Promise<void> {
  const bucket = cluster.bucketView();
  await waitFor("the first backup", 180, async () => (await bucket.backups()).at(0));
  await untilAged(cluster, ["m1"]);
  const m1 = await memberNow(cluster, "m1");
  await putFiveKeys(m1, "/shop/");
  await sendCompactedRead(m1, "/shop/");
  assert.equal((await updateKeys(m1, "/shop/")).length, 30);
  // The log archive is a second or two behind.
  await sleep(5000);
  await destroyMachinesAndVolumes([m1], cluster.region);
  await untilAnnounced(
    cluster,
    "m1",
    "waiting for an operator",
    recoverySeconds,
    ({ wait }) => wait === "replayDiffers",
  );
  const status = await eventually(
    async () => {
      const { stdout } = await runCommand(cluster, "status");
      assert.match(stdout, /^alarms raised: .*no-leader/m);
      return stdout;
    },
    300,
    10_000,
  );
  context.diagnostic(status);
  assert.equal((await bucket.record()).generation, 1);
  assert.deepEqual(await bucket.keys("control/sources/"), []);

  const history = await runCommand(cluster, "history", "--prefix", "/shop/", "--since", "1h");
  context.diagnostic(history.stderr);
  assert.match(history.stderr, /INCOMPLETE: .* the replay differs/);
  const [, printed = assert.fail("status names no command")] =
    /`etcd-cluster ([^`]+)`\s+continues/.exec(status) ?? [];
  const restored = await runCommand(cluster, ...printed.split(" "), "--confirm", cluster.name);
  context.diagnostic(restored.stdout + restored.stderr);
  assert.equal(restored.code, 0);
  assert.match(restored.stdout, /^WARNING: .*the replay differs/m);
  assert.equal((await bucket.record()).generation, 2);
  assert.equal((await readKeys(await memberNow(cluster, "m1"), "/shop/"))["/shop/refused"], "1");
}
