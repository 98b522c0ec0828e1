/** Tests the command `fence`. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { resolveMemberNames } from "../../../../scripts/cli/stack/outputs.ts";
import { stack } from "../outcomes.ts";

test("members to fence are given one by one, each once; without a name none is fenced", () => {
  const names = (text: string) => resolveMemberNames(stack, [text]).map(({ name }) => name);
  assert.deepEqual(names("m2,m1,m2"), ["m2", "m1"]);
  assert.deepEqual(names(" M2, m1 m2"), ["m2", "m1"]);
  for (const text of ["", "m9", "m2,", "all"]) {
    assert.throws(() => names(text), /there is no member/);
  }
});
