/** Tests the lab's size, `make down`, and the permissions that the whole run needed. */

import assert from "node:assert/strict";
import { closeSync, openSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { buildDeployPolicy } from "../../../../components/plan/policies/deployPolicies.ts";
import { takeLabInventory } from "../../../../lab/machines/inventory.ts";
import { labRunFolder } from "../../../../lab/paths.ts";
import { assertPolicyCoversCalls, labScope } from "../../../support/lab/deployRoles.ts";
import { readCalls } from "../../security/recording.ts";
import { make, repository } from "../support.ts";
import { last, paste } from "./shared.ts";

/** Adds these tests, in their order. */
export function downTests(): void {
  test("lab, engine and three members together stay under 4 GiB", (t) => {
    const pids = takeLabInventory().processes;
    let kibibytes = 0;
    for (const { pid } of pids) {
      try {
        const rollup = readFileSync(`/proc/${pid}/smaps_rollup`, "utf8");
        kibibytes += Number(/^Pss:\s+(\d+)/m.exec(rollup)?.[1] ?? 0);
      } catch {
        // The process ended meanwhile.
      }
    }
    t.diagnostic(`${(kibibytes / 1024).toFixed(0)} MiB in ${pids.length} processes`);
    assert.ok(kibibytes > 200 * 1024, "the lab's processes were not found");
    assert.ok(kibibytes < 4 * 1024 * 1024);
  });

  let callLog: number;

  test("make down leaves nothing, and a second one has nothing to do", async (t) => {
    assert.equal(last.trim(), "make down");
    // A killed `accept` leaves such a stack, which the lab has not created.
    t.after(() => {
      rmSync(join(repository, "Pulumi.by-hand.yaml"), { force: true });
    });
    await paste(['eval "$(make -s env)"', "pulumi stack init by-hand --no-select"], 60);
    // `make down` deletes the log, but an open file stays readable.
    callLog = openSync(join(labRunFolder, "calls.jsonl"), "r");
    t.diagnostic(`make down: ${(await paste([last], 120)).seconds.toFixed(1)} s`);
    const left = takeLabInventory();
    for (const [kind, things] of Object.entries(left))
      assert.deepEqual(things, [], `${kind} left behind`);
    const again = await make("down", {}, 60);
    assert.equal(again.code, 0, again.stdout + again.stderr);
  });

  test("the deploy policy allows every call of Pulumi, from the first up to destroy", () => {
    const calls = readCalls(callLog);
    closeSync(callLog);
    assertPolicyCoversCalls(buildDeployPolicy({ ...labScope, cluster: "etcd-dev" }), calls);
  });
}
