/** Tests when a follower takes the lead from a member that uploads no log. */

import {
  ArchiveStallTracker,
  type ArchiveLookResult,
} from "../../../../../scripts/agent/decisions/member/archiveStall.ts";

const results: Record<string, ArchiveLookResult> = {
  a: "archived",
  m: "missing",
  u: "unreachable",
};

/** One look every 31 s: archived, missing, unreachable, or `t` in a new term. Lists the takeovers. */
function listTakeovers(looks: string, journalSeconds = 1) {
  const tracker = new ArchiveStallTracker();
  let term = 1;
  return looks.split("").flatMap((look, index) => {
    if (look === "t") term += 1;
    const applied = { generation: 1, term, index };
    if (tracker.chooseEntry(applied, 31 * index) === undefined) return [];
    tracker.recordLook(results[look] ?? "missing", applied, 31 * index);
    if (!tracker.shouldTakeOver(journalSeconds, 31 * index)) return [];
    tracker.recordTakeover();
    return [index];
  });
}

it.each([
  ["after a minute", "tamm", [3]],
  ["not for a late upload", "tamamam", []],
  ["not in a general outage, or just after it", "tauuuuumma", []],
  ["if the leader alone does not recover from one", "tauuummm", [7]],
  ["not from a new leader", "tamtma", []],
  ["once, if no member can upload", "tmmtmmmtmmm", [2]],
  ["again after an upload", "tmmtatmm", [2, 7]],
])("%s", (_, looks, takeovers) => {
  expect(listTakeovers(looks)).toEqual(takeovers);
});

it("the minute begins when the upload is due", () => {
  expect(listTakeovers("tmmmm", 60)).toEqual([4]);
});
