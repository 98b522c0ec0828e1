/** Tests what a member does about a volume that hangs. */

import { hangAction } from "../../../../scripts/agent/decisions/hangingVolume.ts";

it.each([
  [119, false, 2, 3, "wait"],
  [120, false, 2, 3, "replaceMachine"],
  [120, false, 0, 1, "replaceMachine"],
  [29, true, 2, 3, "wait"],
  [30, true, 2, 3, "abandon"],
  [30, true, 3, 5, "abandon"],
  [9999, true, 1, 3, "waitForOperator"],
  [9999, true, 2, 5, "waitForOperator"],
  [9999, true, 2, 4, "waitForOperator"],
  [9999, true, 1, 2, "waitForOperator"],
  [9999, true, 0, 1, "waitForOperator"],
])(
  "after %d s, on a second machine: %s, with %d of %d serving: %s",
  (seconds, hungBefore, serving, rosterSize, action) => {
    expect(hangAction({ seconds, hungBefore, serving, rosterSize })).toBe(action);
  },
);
