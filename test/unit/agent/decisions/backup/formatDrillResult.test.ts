/** Tests how a drill's result is worded. */

import { formatDrillResult } from "../../../../../scripts/agent/decisions/backup/drill.ts";

test.each([
  ["live", "b.db was restored; it matches the live cluster (4 s)"],
  ["recorded", "b.db was restored; it matches the hash recorded with it (4 s)"],
  ["revision", "b.db was restored; it matches its revision, and no hash could be compared (4 s)"],
] as const)("a backup that was compared by %s", (against, said) => {
  const result = { at: 1, generation: 1, newest: "b.db", proven: "b.db", seconds: 4, corrupt: [] };
  expect(formatDrillResult({ ...result, against })).toEqual({ at: 1, ok: true, said });
});
