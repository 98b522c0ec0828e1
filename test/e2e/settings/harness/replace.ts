/** Tests that Pulumi's `--replace` cannot destroy a cluster's data. */

import assert from "node:assert/strict";
import { repairState, run, stateLines } from "../../lab/support.ts";
import type { RollStack } from "../../rolls/harness/stack.ts";
import { traces } from "../../rolls/rolls/trace.ts";

/**
 * Asks the engine to replace two members' volumes. A preview refuses; a run without one stops, and
 * the way back that it names works.
 */
export async function replacementsRefused(stack: RollStack): Promise<void> {
  const place = { env: stack.cluster.environment, timeoutSeconds: 300 };
  const volumes = async () =>
    (await stateLines(place.env))
      .map((line) => line.split(" ").slice(0, 2))
      .filter(([urn = ""]) => /:Volume::\S+-m[23]$/.test(urn));
  const was = { volumes: await volumes(), members: await traces(stack) };
  assert.equal(was.volumes.length, 2);
  const both = (option: string) => was.volumes.flatMap(([urn = ""]) => [option, urn]);
  const refused = async (message: RegExp, ...options: string[]) => {
    const { code, stdout, stderr } = await run(
      "pulumi",
      ["up", "--yes", "--color", "never", ...options],
      place,
    );
    assert.notEqual(code, 0, `not refused: ${options.join(" ")}\n${stdout}`);
    assert.match(stdout + stderr, message);
  };

  const state = await stateLines(place.env);
  const plan = /the plan is .*-m2.*these would be replaced/;
  await refused(plan, ...both("--replace"));
  await refused(plan, ...both("--replace"), ...both("--target"));
  await refused(plan, ...both("--target-replace"), "--target-dependents");
  assert.deepEqual(await stateLines(place.env), state);

  const begun = /has begun to replace the volumes of m2 and m3/;
  await refused(begun, "--skip-preview", ...both("--replace"));
  // The next run must not finish what this one began.
  await refused(begun, "--skip-preview");
  await repairState(stack.cluster.name, place, "--take-back");
  await stack.apply();
  assert.deepEqual({ volumes: await volumes(), members: await traces(stack) }, was);
  assert.deepEqual(await stack.left(), []);
}
