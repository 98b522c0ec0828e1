/** Kills a revert to a relative time, and types it again when that time is after the damage. */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { runOnMember } from "../../../lab/cli/fault/processes.ts";
import { memberNow } from "../faults/harness/machine.ts";
import { now } from "../faults/writer/clock.ts";
import { assertExit, type Scene } from "./scene.ts";

const keyCount = 4000;

/** How far the revert goes back. The command has to start within this time of the damage. */
const backSeconds = 15;

/** `--at` may omit the changes of its last two seconds. */
const marginSeconds = 3;

export async function killRevert(scene: Scene): Promise<void> {
  const { cluster } = scene;
  // A revert cannot go to a time before its generation's first backup.
  await cluster.runCli("backup", "create");
  const fill = `for batch in $(seq ${keyCount / 100}); do
    { echo; seq -f "put /cart/$batch/%g good" 100; echo; echo; } | etcdctl txn || exit; done`;
  await runOnMember(await memberNow(cluster, "m3"), ["sh", "-c", fill]);
  await scene.startWriter();
  await sleep((backSeconds + marginSeconds) * 1000);
  assert.equal(await scene.runEtcdctl("del", "--prefix", "/cart/"), String(keyCount));
  const damagedAt = now();
  const words = ["revert", "--prefix", "/cart/", "--at", `${backSeconds}s`];
  const confirmed = [...words, "--confirm", cluster.name];

  // Over this link, the 40 transactions take ten seconds.
  const first = await scene.type(confirmed, { shape: { rttMs: 250 } });
  await first.runUntil("it writes", () => first.output.includes(` of ${keyCount} keys`));
  first.kill();
  scene.interruptedAt = now();
  assert.equal(await first.waitForExit(), null, first.output);
  await sleep(Math.max(0, damagedAt + (backSeconds + marginSeconds) * 1000 - now()));
  const recovered = await scene.countKeys("/cart/");
  scene.context.diagnostic(`the first run has brought back ${recovered} keys`);
  assert.ok(recovered > 0 && recovered < keyCount, first.output);

  const time = /--at is (\S+)/.exec(first.output)?.[1] ?? assert.fail(first.output);
  await assertExit(await scene.type(confirmed), 0, RegExp(`finishing .* --at was ${time}`));
  const values = await scene.runEtcdctl("get", "/cart/", "--prefix", "--print-value-only");
  assert.deepEqual(values.split("\n"), Array<string>(keyCount).fill("good"));
  await scene.judgeWriter();
}
