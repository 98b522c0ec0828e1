/** Tests when the check of a generation's source is repeated. */

import { isSourceCheckDue } from "../../../../../scripts/agent/decisions/backup/sourceCheck.ts";

it.each([
  [1, 0, true],
  [2, 1.9, false],
  [2, 2, true],
  [4, 13.9, false],
  [4, 14, true],
  [4, -14, true],
])("after %i unfinished attempts and %d minutes, it is due: %s", (attempts, minutes, isDue) => {
  const last = { generation: 2, attempts, triedAt: 0, isDone: false };
  expect(isSourceCheckDue(last, 2, minutes * 60_000)).toBe(isDue);
});
