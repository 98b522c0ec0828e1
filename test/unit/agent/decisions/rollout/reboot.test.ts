/** Tests who may ask for a turn to reboot. */

import {
  shouldRebootForUpdates,
  type GuardedClusterSettings,
} from "../../../../../components/plan/changes/transition.ts";
import { findRebootBlocker } from "../../../../../scripts/agent/decisions/rollout/reboot.ts";

const follower = { isAllowed: true, isLeader: false, seconds: 0, others: ["m3"] };

it.each([
  [{}, undefined],
  [{ isAllowed: false }, "the setting rebootForUpdates"],
  [{ isLeader: true, seconds: 9999 }, "the reboot of m3"],
  [{ isLeader: true, others: [], seconds: 89 }, "the other members, which go first"],
  [{ isLeader: true, others: [], seconds: 90 }, undefined],
])("a member with %j waits for %s", (changes, expected) => {
  expect(findRebootBlocker({ ...follower, ...changes })).toBe(expected);
});

it.each([
  [undefined, { size: 3, rebootsByDefault: true }, true],
  [undefined, { size: 1, rebootsByDefault: true }, false],
  [undefined, { size: 3 }, false],
  [true, { size: 1 }, true],
  [false, { size: 3, rebootsByDefault: true }, false],
])("rebootForUpdates %s in a cluster of %j is %s", (asked, shape, expected) => {
  expect(shouldRebootForUpdates(asked, shape as GuardedClusterSettings)).toBe(expected);
});
