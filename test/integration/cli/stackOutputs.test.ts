/** Tests reading a stack. */

import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { stackSchema } from "../../../scripts/cli/stack/outputs.ts";
import { outputsFromState } from "../../../scripts/cli/stack/stateOutputs.ts";
import { exported, hostKey, outputs } from "../../support/operatorStack.ts";

describe("a stack without outputs", () => {
  test("the same facts come from its resources", () => {
    const derived = stackSchema.parse(outputsFromState(exported));
    assert.deepEqual(
      derived.members.map(({ name, volumeId }) => [name, volumeId]),
      [
        ["m1", "vol-01"],
        ["m2", "vol-00"],
      ],
    );
    assert.equal(derived.bastionHost, "203.0.113.7");
    assert.equal(derived.bastionHostKey, hostKey("bastion"));
    assert.equal(derived.sshPrivateKey, outputs.sshPrivateKey);
    assert.equal(derived.etcdVersion, "3.6.17");
  });
  test("an empty state is not enough", () => {
    assert.equal(stackSchema.safeParse(outputsFromState({ deployment: {} })).success, false);
    assert.equal(stackSchema.safeParse(outputsFromState({})).success, false);
  });
});
