/** Tests what a member does about a volume that hangs. */

import {
  chooseHangAction,
  planAbandonResume,
  type VolumeHangFacts,
} from "../../../../../scripts/agent/decisions/member/hangingVolume.ts";

const first: VolumeHangFacts = {
  seconds: 120,
  servingSeconds: 60,
  hungSecondsAgo: Infinity,
  abandonedSecondsAgo: Infinity,
  hasStarted: true,
  isAttachedHere: true,
};
const second = { seconds: 30, servingSeconds: 15, hungSecondsAgo: 3599, hasStarted: false };

it.each<[Partial<VolumeHangFacts>, string]>([
  [{}, "replaceMachine"],
  [{ seconds: 119 }, "wait"],
  [{ servingSeconds: 59 }, "wait"],
  [{ servingSeconds: undefined }, "waitForOperator"],
  [{ isAttachedHere: false }, "abandon"],
  [{ isAttachedHere: false, seconds: 119 }, "wait"],
  [{ hungSecondsAgo: 3599 }, "abandon"],
  [{ hungSecondsAgo: 3600 }, "replaceMachine"],
  [{ abandonedSecondsAgo: 21_599 }, "backOff"],
  [{ abandonedSecondsAgo: 21_600 }, "replaceMachine"],
  [second, "abandon"],
  [{ ...second, seconds: 29 }, "wait"],
  [{ ...second, servingSeconds: 14 }, "wait"],
  [{ ...second, hasStarted: true }, "wait"],
  [{ ...second, isAttachedHere: false }, "wait"],
  [{ ...second, servingSeconds: undefined }, "waitForOperator"],
  [{ ...second, abandonedSecondsAgo: 0 }, "backOff"],
])("after two minutes on the first machine, but %o: %s", (changes, action) => {
  expect(chooseHangAction({ ...first, ...changes })).toBe(action);
});

it.each([
  [true, false, true, 9999, "terminate"],
  [false, true, true, 0, "terminate"],
  [false, false, true, 59, "wait"],
  [false, false, true, 60, "done"],
  [true, false, false, 0, "wait"],
  [true, true, false, 0, "done"],
])(
  "abandoning, tag accepted: %s, tag shown: %s, attached here: %s, after %d s: %s",
  (wasTagged, isAbandoned, isAttachedHere, requestSecondsAgo, next) => {
    expect(planAbandonResume({ wasTagged, isAbandoned, isAttachedHere, requestSecondsAgo })).toBe(
      next,
    );
  },
);
