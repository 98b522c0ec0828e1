/** What holds for a project that has installed the package, by whatever way. */

import assert from "node:assert/strict";
import { assertOnlyToleratedAlarms } from "../../../support/toleratedAlarms.ts";
import type { ExampleStack } from "./stack.ts";

/** The project compiles, and the operator's command finds three healthy members. */
export async function assertUsable(stack: ExampleStack): Promise<void> {
  await stack.shell("npx --no -- tsc");
  const { stdout } = await stack.shell("npx --no -- etcd-cluster status || [ $? = 3 ]");
  assertOnlyToleratedAlarms(stdout);
  assert.equal(stdout.match(/^m\d .* healthy$/gm)?.length, 3, stdout);
}
