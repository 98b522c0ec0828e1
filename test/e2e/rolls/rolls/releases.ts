/** Upgrades of this package under load. */

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { anotherRelease, type Differences } from "../harness/release.ts";
import { assertMeant, type Meant } from "../harness/preview.ts";
import { roll, type Roll } from "../harness/roll.ts";
import { membersChange } from "./flags.ts";
import { machinesChange } from "./machines.ts";
import { traces, type Trace } from "./trace.ts";

interface Release extends Pick<Roll, "name" | "what" | "leaderChanges" | "down"> {
  readonly differences: Differences;
  readonly preview: readonly Meant[];
  /** Checks a member's traces before and after the roll. */
  readonly left: (before: Trace, after: Trace) => void;
}

/** Another release of this program is rolled out under the load, and rolled back. */
function releaseRoll({ left, ...definition }: Release): void {
  let folder = "";
  roll({
    ...definition,
    prepare: async ({ stack }) => {
      folder = await anotherRelease(definition.differences);
      stack.useProgram(folder);
    },
    change: {},
    act: async ({ stack, note }) => {
      try {
        const before = await traces(stack);
        const { seconds } = await stack.apply();
        note("there, s", Math.round(seconds));
        const after = await traces(stack);
        for (const [name, trace] of Object.entries(before)) {
          const now = after[name];
          assert.ok(now, name);
          assert.notEqual(now.approved, trace.approved, name);
          left(trace, now);
        }
        assert.deepEqual(await stack.preview(), [], "a preview of the other release");
      } finally {
        stack.useProgram(undefined);
        rmSync(folder, { recursive: true, force: true });
      }
      assertMeant(await stack.preview(), definition.preview);
      await stack.apply();
    },
  });
}

/** The same etcd keeps running, on the same machine. */
const unnoticed: Pick<Release, "leaderChanges" | "down" | "left"> = {
  leaderChanges: 0,
  down: 0,
  left: (before, after) => {
    assert.deepEqual([after.etcd, after.machine], [before.etcd, before.machine]);
  },
};

/**
 * Changes that come from the checkout alone. Each is rolled back, because later rolls use this
 * checkout again.
 */
export function releaseRolls(): void {
  releaseRoll({
    name: "agent",
    what: "another agent, and the old one again: no etcd notices",
    differences: { agent: true },
    preview: [
      ...membersChange(3),
      { op: "replace", resource: /^aws:s3\/\S+ etcd-backup-artifact-agent$/, count: 1 },
      { op: "update", resource: /^aws:s3\/\S+ etcd-backup-description$/, count: 1 },
    ],
    ...unnoticed,
  });
  releaseRoll({
    name: "boot-script",
    what: "another boot script, and the old one again: it is for the members' next machines, and these stay",
    differences: { bootScript: true },
    preview: machinesChange(3),
    ...unnoticed,
  });
}
