/** Tests how a drill's result is stored and shown. */

import {
  formatDrillResult,
  drillResultSchema,
  type DrillResult,
} from "../../../../../scripts/agent/decisions/backup/drill.ts";

const failed: DrillResult = { at: 0, seconds: 0, generation: 1, newest: "b.db", corrupt: [] };
const passed: DrillResult = { ...failed, proven: "b.db", against: "live", seconds: 4 };
const good = "b.db was restored; it matches the live cluster (4 s)";
const largest = Array.from({ length: 8 }, () => ({
  key: "k".repeat(200),
  reason: "r".repeat(500),
}));

it.each<[Partial<DrillResult>, boolean]>([
  [{}, true],
  [{ corrupt: largest, newest: "k".repeat(200), proven: "k".repeat(200) }, true],
  [{ corrupt: [...largest, { key: "", reason: "" }] }, false],
  [{ seconds: 4, corrupt: [{ key: "b.db", reason: "torn" }] }, true],
  [{ corrupt: [{ key: "b.db", reason: "r".repeat(501) }] }, false],
  [{ at: -1 }, false],
  [{ generation: 0 }, false],
])("a stored result is read within its limits, case %#", (changes, isValid) => {
  expect(drillResultSchema.safeParse({ ...failed, ...changes }).success).toBe(isValid);
});

it.each<[DrillResult, boolean, string]>([
  [passed, true, good],
  [
    { ...failed, corrupt: [{ key: "b.db", reason: "torn" }] },
    false,
    "no backup could be restored; b.db is not good: torn",
  ],
  [
    { ...passed, log: { kind: "restored", revision: 9, isCompared: true } },
    true,
    `${good}; the log after it was restored up to revision 9, and matches the live cluster`,
  ],
  [
    { ...passed, log: { kind: "restored", revision: 9, isCompared: false } },
    true,
    `${good}; the log after it was restored up to revision 9, but could not be compared`,
  ],
  [
    { ...passed, log: { kind: "bad", reason: "torn" } },
    false,
    `${good}; the log after it is not good: torn`,
  ],
  [
    { ...passed, log: { kind: "untried", reason: "full" } },
    true,
    `${good}; the log after it could not be tried: full`,
  ],
])("a result in words, case %#", (result, ok, said) => {
  expect(formatDrillResult(result)).toEqual({ at: 0, ok, said });
});

it("the words end after 2000 characters", () => {
  expect(formatDrillResult({ ...failed, corrupt: largest }).said).toHaveLength(2000);
});
