/** Tests the comparison of a history's revisions with readings of the cluster's. */

import fc from "fast-check";
import type { AttributedRevision } from "../../../../scripts/agent/cluster/keyHistory.ts";
import {
  deriveRevisionReading,
  type RevisionReading,
} from "../../../../scripts/agent/cluster/revisionReadings.ts";
import { ReplayCheck } from "../../../../scripts/agent/history/replayCheck.ts";

const start = { index: 10, revision: 5 };
const exact = (index: number, revision: number): RevisionReading => ({
  index,
  min: revision,
  max: revision,
});

/** Checks revisions 6, 7 and so on, given by the first and last entry that can have made each. */
function findMismatch(
  made: readonly (readonly [number, number])[],
  readings: readonly RevisionReading[],
  end: number,
) {
  const check = new ReplayCheck(start);
  for (const reading of readings) check.addReading(reading);
  const request = (index: number) => ({ index, at: 0, effects: [] });
  check.addRevisions(
    made.map(([first, last], place): AttributedRevision => ({
      revision: start.revision + 1 + place,
      changes: [],
      at: 0,
      first: request(first),
      last: request(last),
    })),
  );
  return check.findMismatch(end);
}

const made = [
  [11, 11],
  [12, 12],
  [14, 16],
] as const;

it("finds revisions that part and meet again, and the last agreement before", () => {
  expect(findMismatch(made, [exact(16, 8), exact(11, 6), exact(12, 6)], 16)).toEqual({
    index: 12,
    replayed: 7,
    live: 6,
    agreed: { index: 11, revision: 6 },
  });
});

it("takes neither a loose reading nor an ambiguous entry as an agreement", () => {
  const readings = [{ index: 12, min: 6, max: 7 }, exact(14, 8), exact(15, 7), exact(17, 9)];
  expect(findMismatch(made, readings, 17)).toEqual({
    index: 17,
    replayed: 8,
    live: 9,
    agreed: start,
  });
});

it("allows one revision for each entry between the end and a later reading", () => {
  expect(findMismatch(made, [exact(20, 12)], 16)).toBeUndefined();
  expect(findMismatch(made, [exact(20, 13)], 16)).toMatchObject({ replayed: 8, live: 9 });
  expect(findMismatch(made, [exact(20, 7)], 16)).toMatchObject({ replayed: 8, live: 7 });
});

it("does not report a follower that is installing a snapshot", () => {
  const status = { revision: 8n, raftIndex: 16n, raftAppliedIndex: 11n };
  expect(findMismatch(made, [deriveRevisionReading(status, status, "any")], 16)).toBeUndefined();
});

it("never reports true readings, however loose or ambiguous", () => {
  const entry = fc.record({
    writes: fc.boolean(),
    before: fc.nat(2),
    after: fc.nat(2),
    slack: fc.option(fc.nat(2)),
  });
  const property = fc.property(fc.array(entry), fc.nat(12), (entries, end) => {
    const [readings, revisions]: [RevisionReading[], [number, number][]] = [[], []];
    let revision = start.revision;
    for (const [place, { writes, before, after, slack }] of entries.entries()) {
      const index = start.index + 1 + place;
      revision += Number(writes);
      if (slack !== null) readings.push({ index, min: revision - slack, max: revision + slack });
      if (!writes || place >= end) continue;
      const [first = start.index, last = start.index] = revisions.at(-1) ?? [];
      revisions.push([Math.max(first + 1, index - before), Math.max(last + 1, index + after)]);
    }
    expect(findMismatch(revisions, readings, start.index + end)).toBeUndefined();
  });
  fc.assert(property, { seed: 1, numRuns: 2000 });
});
