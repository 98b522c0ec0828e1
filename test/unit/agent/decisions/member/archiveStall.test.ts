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

describe("a leader that is behind", () => {
  /** The second of the takeover, with a look every second, and uploads every 20 s until then. */
  function findTakeover(lastUploadSecond: number, clockAheadMs = 0): number | undefined {
    const tracker = new ArchiveStallTracker();
    const applied = { generation: 1, term: 1, index: 1 };
    tracker.chooseEntry(applied, 0);
    for (let second = 1; second < 1000; second += 1) {
      tracker.recordLook("missing", applied, second);
      if (!tracker.shouldTakeOver(1, second)) continue;
      const storedAt = 1000 * Math.min(second - (second % 20), lastUploadSecond);
      tracker.recordUpload(storedAt, 1000 * second + clockAheadMs, second);
      if (tracker.shouldTakeOver(1, second)) return second;
    }
    return undefined;
  }

  it("keeps the lead while its uploads advance", () => {
    expect(findTakeover(Infinity)).toBeUndefined();
  });

  it("loses it a minute after its last upload", () => {
    expect([findTakeover(-500), findTakeover(300)]).toEqual([61, 361]);
  });

  it("loses it although this member's clock is a day late", () => {
    expect(findTakeover(-500, -86_400_000)).toBe(122);
  });
});
