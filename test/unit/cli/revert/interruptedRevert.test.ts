/** Tests what a `revert` means while an earlier one is open. */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  buildRevertNote,
  decideRepeatedRevert,
} from "../../../../scripts/cli/revert/interruptedRevert.ts";

const typedAt = Date.parse("2026-12-17T15:04:10Z");
const at = "2026-12-17T15:03:10Z";
const [prefix, key] = [{ prefix: "/a/b" }, { key: "/a/b" }];

for (const [title, first, second, hours, expected] of [
  ["the same prefix", prefix, prefix, 1, "finish"],
  ["the same key", key, key, 1, "finish"],
  ["the printed time", key, { ...key, at }, 1, "new"],
  ["without --only-missing", { ...prefix, onlyMissing: true }, prefix, 1, "begun"],
  ["the key as a prefix", key, prefix, 1, "begun"],
  ["a key under the prefix", prefix, { key: "/a/bc" }, 1, "begun"],
  ["a prefix of the key", key, { prefix: "/a" }, 1, "begun"],
  ["a longer key", key, { key: "/a/bc" }, 1, "new"],
  ["a shorter key", prefix, { key: "/a" }, 1, "new"],
  ["a revision", prefix, { ...prefix, at: undefined, beforeRevision: "7" }, 1, "new"],
  ["the same words much later", prefix, prefix, 13, "outdated"],
  ["the printed time much later", prefix, { ...prefix, at }, 13, "new"],
] as const) {
  test(`${title}: ${expected}`, () => {
    const note = { ...buildRevertNote({ at: "1m", ...first }, typedAt), planRevision: 9 };
    const now = typedAt + hours * 3_600_000;
    const decision = decideRepeatedRevert({ at: "1m", ...second }, now, [note]);
    assert.equal("why" in decision ? decision.why : decision.kind, expected);
  });
}

test("a run that had not begun to write refuses the same words at any time", () => {
  const request = { at: "1m", ...prefix };
  const note = buildRevertNote(request, typedAt);
  const kinds = [1, 13].map(
    (hours) => decideRepeatedRevert(request, typedAt + hours * 3_600_000, [note]).kind,
  );
  assert.deepEqual(kinds, ["refuse", "refuse"]);
});
