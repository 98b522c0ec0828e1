/** Tests when a member counts as fenced. */

import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { explainNotFenced, type FencingFacts } from "../../../../scripts/cli/aws/fencing.ts";

describe("a member is fenced only when AWS confirms all three facts", () => {
  const off: FencingFacts = {
    wanted: 0,
    machines: [],
    attached: [],
    instances: [{ id: "i-01", state: "terminated" }],
  };
  test("group at zero, machines terminated, volume detached", () => {
    assert.equal(explainNotFenced(off), undefined);
    assert.equal(explainNotFenced({ ...off, instances: [] }), undefined);
  });
  test("a volume that stays attached to a terminated machine does not count", () => {
    assert.equal(explainNotFenced({ ...off, attached: [{ id: "vol-01", to: "i-01" }] }), undefined);
  });
  const alive: [string, Partial<FencingFacts>, RegExp][] = [
    ["a group that wants a machine", { wanted: 1 }, /sets it to 0/],
    ["a group that has one", { machines: ["i-02"] }, /still has i-02/],
    [
      "a machine that is only stopping",
      { instances: [...off.instances, { id: "i-03", state: "shutting-down" }] },
      /i-03 is shutting-down/,
    ],
    ["a stopped machine", { instances: [{ id: "i-04", state: "stopped" }] }, /i-04 is stopped/],
    [
      "a volume on another machine",
      { attached: [{ id: "vol-01", to: "i-05" }] },
      /vol-01 is still attached to i-05/,
    ],
  ];
  for (const [what, changes, reason] of alive) {
    test(`${what} is not`, () => {
      assert.match(explainNotFenced({ ...off, ...changes }) ?? "", reason);
    });
  }
});
