/** Tests what a member does whose keys differ from another's, outside of a roll call. */

import type { LiveEtcdFacts } from "../../../../../scripts/agent/decisions/facts.ts";
import { KeyMismatchTracker } from "../../../../../scripts/agent/decisions/member/keyMismatch.ts";
import { nextAction } from "../../../../../scripts/agent/decisions/member/nextAction.ts";
import { blankWith, dataWith, facts, live, report, roll, unreachable, word } from "../../facts.ts";

/** One round of m1, which has reported that it cannot run. */
function decide(memory: KeyMismatchTracker, changes: Partial<LiveEtcdFacts>, seconds = 0): string {
  const seen = { ...live, ...changes };
  memory.beginRound(seen.running, dataWith());
  const all = { ...seen, ...memory.endRound(seen, seconds) };
  const reports = seen.quorum ? [] : [report("m1", "damaged")];
  return word(nextAction(facts({ live: all, roll: { ...roll, reports } })));
}

function failCheck(memory: KeyMismatchTracker): KeyMismatchTracker {
  decide(memory, { running: true });
  memory.recordFailedCheck(0);
  return memory;
}

const majority = { quorum: true, othersAgree: true };
const undecided = { alike: [], different: [], mismatch: "m1 7, m2 8", isUndecided: true };

it("etcd's failed check convicts only when it fails again beside a majority that agrees", () => {
  const memory = failCheck(new KeyMismatchTracker());
  expect(decide(memory, majority)).toBe("start");
  expect(decide(failCheck(memory), majority)).toBe("markCorrupt");
});

it("a start that passes the check clears the suspicion", () => {
  const memory = failCheck(new KeyMismatchTracker());
  expect(decide(memory, majority)).toBe("start");
  expect(decide(memory, { running: true, quorum: true })).toBe("idle");
  memory.recordComparison({ alike: ["a1", "a2"], different: [], isUndecided: false }, "a1");
  expect(decide(failCheck(memory), majority)).toBe("start");
});

it("without a quorum it waits for a roll call, and tries again in case the peer is gone", () => {
  const memory = failCheck(new KeyMismatchTracker());
  expect(decide(memory, {}, 59)).toBe("wait:quorum");
  expect(decide(memory, {}, 60)).toBe("start");
  expect(decide(failCheck(memory), {})).toBe("wait:quorum");
});

it("serving members that differ without a majority stop, and stay stopped until others agree", () => {
  const memory = new KeyMismatchTracker();
  memory.recordComparison(undecided, "a1");
  expect(decide(memory, { running: true, quorum: true })).toBe("stop");
  expect(decide(memory, {}, 3600)).toBe("wait:quorum");
  expect(decide(memory, majority)).toBe("start");
});

it("only the member that a majority outvotes is marked, even while S3 is down", () => {
  const keys = { alike: ["a2", "a3"], different: ["a1"], mismatch: "differ", isUndecided: false };
  const serving = { ...live, running: true, quorum: true };
  const kinds = ["a1", "a2"].map((id) => {
    const memory = new KeyMismatchTracker();
    memory.recordComparison(keys, id);
    const seen = { ...serving, ...memory.endRound(serving, 0) };
    return nextAction(facts({ record: unreachable, live: seen })).kind;
  });
  expect(kinds).toEqual(["markCorrupt", "idle"]);
});

it("a member without data raises the alarm instead of copying from members that differ", () => {
  const decideBlank = (isAlarmRaised: boolean) => {
    const othersDiffer = { reason: "m2 7, m3 8", accused: undefined, isAlarmRaised };
    return nextAction(facts({ disk: blankWith(), live: { ...live, quorum: true, othersDiffer } }));
  };
  expect(decideBlank(false)).toEqual({
    kind: "raiseCorrupt",
    accused: undefined,
    because: "m2 7, m3 8",
  });
  expect(decideBlank(true)).toEqual({
    kind: "wait",
    name: "damaged",
    needs: "the other members to agree: m2 7, m3 8",
  });
});
