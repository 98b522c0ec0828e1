/** Tests the command `fence`. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { chosenMembers } from "../../../scripts/cli/commands/fence.ts";
import { stack } from "./outcomes.ts";

test("members to fence are given one by one, each once; without a name none is fenced", () => {
  const names = (text: string) => chosenMembers(stack, text).map(({ name }) => name);
  assert.deepEqual(names("m2,m1,m2"), ["m2", "m1"]);
  assert.throws(() => chosenMembers(stack, undefined), /--members is missing/);
  for (const text of ["", "m9", "m2,", "all"]) {
    assert.throws(() => names(text), /there is no member/);
  }
});
