/** Tests what follows from the members' revisions, which etcd's status reports only roughly. */

import fc from "fast-check";
import { deriveRevisionBounds } from "../../../../../scripts/agent/cluster/revisionBounds.ts";
import { compareRevisions } from "../../../../../scripts/agent/decisions/consistency/revisionDrift.ts";

function buildStatus(revision: number, committed: number, applied = committed) {
  return {
    revision: BigInt(revision),
    raftIndex: BigInt(committed),
    raftAppliedIndex: BigInt(applied),
  };
}

/** Members at rest, each with its revision and its index. */
function buildIdleMembers(...rows: (readonly [revision: number, index: number])[]) {
  return rows.map(([revision, index], at) => {
    const status = buildStatus(revision, index);
    const id = `m${at + 1}`;
    return { id, name: id, readings: [deriveRevisionBounds(status, status)] };
  });
}

it("outvotes the member whose revision differs from an agreeing majority's", () => {
  expect(compareRevisions(3, buildIdleMembers([6, 20], [7, 20], [7, 20]))).toEqual({
    alike: ["m2", "m3"],
    different: ["m1"],
    mismatch:
      "the revisions differ at the same log index (m2 is 1 ahead of m1, m3 is 1 ahead of m1)",
    isUndecided: false,
  });
});

it.each([
  ["the third member is silent", 3, buildIdleMembers([6, 20], [7, 20])],
  ["all three differ", 3, buildIdleMembers([6, 20], [7, 20], [8, 20])],
  ["the third member is too far behind to tell", 3, buildIdleMembers([6, 20], [7, 20], [4, 10])],
  ["two of five agree", 5, buildIdleMembers([6, 20], [7, 20], [7, 20])],
])("outvotes no member if %s", (_, voters, members) => {
  expect(compareRevisions(voters, members)).toMatchObject({
    alike: [],
    different: [],
    isUndecided: true,
  });
});

it("takes a member that lags or has no reading for neither right nor wrong", () => {
  const members = buildIdleMembers([7, 20], [7, 20], [7, 20], [6, 19]);
  expect(compareRevisions(5, [...members, { id: "m5", name: "m5", readings: [] }])).toEqual({
    alike: ["m1", "m2", "m3"],
    different: [],
    isUndecided: false,
  });
});

it.each([
  ["a higher revision at a lower index", [8, 19]],
  ["more revisions than entries", [9, 21]],
] as const)("finds %s", (_, own) => {
  expect(compareRevisions(3, buildIdleMembers(own, [7, 20], [7, 20])).different).toEqual(["m1"]);
});

it("finds no difference between members with one log, however their statuses are timed", () => {
  // A member's clock has two ticks for each entry: the revision rises, then the applied index.
  const gap = fc.nat(3);
  const timings = fc.array(fc.tuple(gap, gap, gap, gap), { minLength: 2, maxLength: 6 });
  const log = fc.array(fc.boolean(), { minLength: 40, maxLength: 40 });
  fc.assert(
    fc.property(log, fc.array(timings, { minLength: 3, maxLength: 5 }), (writes, members) => {
      const countRevisions = (index: number) => writes.slice(0, index).filter(Boolean).length;
      const read = members.map((timing, at) => {
        let tick = 0;
        const statuses = timing.map(([toRevision, toCommit, unapplied, toApplied]) => {
          const revision = countRevisions(Math.ceil((tick += toRevision) / 2));
          const committed = Math.ceil((tick += toCommit) / 2) + unapplied;
          return buildStatus(revision, committed, Math.floor((tick += toApplied) / 2));
        });
        const readings = statuses.flatMap((first, place) =>
          statuses.slice(place + 1, place + 2).map((second) => deriveRevisionBounds(first, second)),
        );
        return { id: `m${at}`, name: `m${at}`, readings };
      });
      expect(compareRevisions(read.length, read).mismatch).toBeUndefined();
    }),
    { seed: 18667, numRuns: 2000 },
  );
});
