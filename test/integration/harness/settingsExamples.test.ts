/** Tests that `make test-settings` leaves no setting out. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { examples } from "../../e2e/settings/examples.ts";
import { allSettings } from "../../e2e/settings/harness/plan.ts";

test("test/e2e/settings/examples.ts has another value for every setting", () => {
  assert.deepEqual(Object.keys(examples).sort(), allSettings.toSorted());
});
