/** Checks the lists that the long suites expect against this cluster, so that a stale one shows. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { labRunFolder } from "../../../../lab/paths.ts";
import { beforeRelease } from "../../../support/repetitions.ts";
import { assertMeant, changesOf, type Meant } from "../../rolls/harness/preview.ts";
import { afterFailedRun, flagChange } from "../../rolls/rolls/flags.ts";
import { addOccasionalCalls } from "../../security/occasionalCalls.ts";
import {
  kindsOf,
  readCalls,
  recordedKinds,
  scopeOf,
  type CallKind,
} from "../../security/recording.ts";
import { must, repository } from "../support.ts";
import { environment } from "./shared.ts";

async function runPulumi(args: readonly string[], input = ""): Promise<string> {
  return (await must("pulumi", args, { env: environment, input, timeoutSeconds: 120 })).stdout;
}

async function assertPreview(setting: string, meant: readonly Meant[]): Promise<void> {
  const preview = await runPulumi(["preview", "--json", "--config", `etcd-cluster:${setting}`]);
  assertMeant(changesOf(preview), meant);
}

/** Returns the state with one more run begun than completed, as a failed `pulumi up` leaves it. */
function addFailedRun(exported: string): string {
  const state = JSON.parse(exported) as {
    deployment: { resources: { type: string; outputs?: { run?: number } }[] };
  };
  const begun = state.deployment.resources.find(({ type }) => type === "etcd-cluster:index:Begun");
  assert.ok(begun?.outputs?.run !== undefined, "the state does not count the runs");
  begun.outputs.run += 1;
  return JSON.stringify(state);
}

/** Leaves out the tags that the resource had at the time, which depend on what has befallen it. */
function formatCall({ role, action, resource, context }: CallKind): string {
  const requested = Object.entries(context).filter(([key]) => !key.startsWith("aws:resourcetag/"));
  return `${role} ${action} ${resource} ${JSON.stringify(Object.fromEntries(requested))}`;
}

/** Adds these tests, in their order. */
export function longSuitesTests(): void {
  test(
    "the preview of a roll after a failed run is what test-rolls expects",
    beforeRelease,
    async () => {
      const state = await runPulumi(["stack", "export"]);
      try {
        await runPulumi(["stack", "import"], addFailedRun(state));
        await assertPreview("backendQuotaGiB=0.5", [...flagChange.preview, ...afterFailedRun]);
      } finally {
        await runPulumi(["stack", "import"], state);
      }
    },
  );

  test("the machines have made only the AWS calls that test-security expects", (t) => {
    const golden = recordedKinds.read(join(repository, "test/e2e/security/golden/calls.json"));
    const known = new Set(addOccasionalCalls(golden).map(formatCall));
    const calls = readCalls(join(labRunFolder, "calls.jsonl"));
    const made = new Set(kindsOf(calls, scopeOf(calls)).map(formatCall));
    t.diagnostic(`${made.size} kinds of calls`);
    const unknown = [...made].filter((call) => !known.has(call));
    assert.ok(
      unknown.length === 0,
      `if these calls are intended, record them with \`make test-security UPDATE_GOLDEN=1\`:\n${unknown.join("\n")}`,
    );
  });
}
