/** Tests which backup a drill proves, and when `status` says that backups do not expire. */

import {
  compareRestoredHashes,
  type DrillResult,
} from "../../../../../scripts/agent/decisions/backup/drill.ts";
import {
  describeStalledExpiry,
  findDrillProof,
  listOwnBackupsToProve,
  trackDrillTimes,
} from "../../../../../scripts/agent/decisions/backup/proof.ts";
import { backup, minute, noon } from "../../backups.ts";

const hour = 60 * minute;
const at = (index: number, generation = 1) => ({ generation, term: 2, index });
const [foreign, own, older] = [
  backup({ member: "m2", rank: at(9) }),
  backup({ rank: at(8) }),
  backup({ rank: at(7) }),
];
const self = { member: "m1" };

const drill = ({ key }: { key: string }, changes: Partial<DrillResult> = {}): DrillResult => ({
  at: noon + hour,
  seconds: 1,
  generation: 1,
  newest: key,
  proven: key,
  against: "recorded",
  corrupt: [],
  ...changes,
});
const log = { kind: "bad", reason: "differs" } as const;
const corrupt = [{ key: foreign.key, reason: "differs" }];

it.each<[string, DrillResult, object | undefined]>([
  ["the live cluster proves any member's backup", drill(foreign, { against: "live" }), foreign],
  ["also if the log after it is bad", drill(foreign, { against: "live", log }), foreign],
  ["a recorded hash proves this member's backup", drill(own), own],
  ["but not another member's", drill(foreign), undefined],
  ["nor one whose replay differs from the live cluster", drill(own, { log }), undefined],
  ["nor one of an earlier generation", drill(own, { generation: 2 }), undefined],
  ["a revision proves nothing", drill(own, { against: "revision" }), undefined],
  ["nothing is proven beside a bad backup", drill(own, { against: "live", corrupt }), undefined],
  [
    "a second backup counts",
    drill(foreign, { own: { proven: own.key, against: "recorded" } }),
    own,
  ],
  [
    "unless it was not compared",
    drill(foreign, { own: { proven: own.key, against: "revision" } }),
    undefined,
  ],
])("%s", (_, result, expected) => {
  expect(findDrillProof(result, self)).toEqual(expected);
});

it("after a failed drill, a recorded hash proves only later backups", () => {
  const failed = trackDrillTimes({ provenAt: 1 }, drill(own, { log }), "m1", noon + hour);
  expect(failed).toEqual({ provenAt: 1, failedAt: noon + hour, upgradedAt: noon + hour });
  const next = noon + 3 * hour;
  expect(trackDrillTimes(failed, drill(own, { at: next }), "m1", next)).toEqual(failed);
  const later = backup({ takenAt: noon + 2 * hour });
  expect(trackDrillTimes(failed, drill(later, { at: next }), "m1", next).provenAt).toBe(next);
});

it("the times begin with the first look, and follow a clock that is set back", () => {
  expect(trackDrillTimes(undefined, undefined, "m1", 5)).toEqual({ provenAt: 5, upgradedAt: 5 });
  expect(trackDrillTimes({ provenAt: 8, failedAt: 9 }, undefined, "m1", 5)).toEqual({
    provenAt: 5,
    failedAt: 5,
    upgradedAt: 5,
  });
});

it("a second backup is restored only if it can prove something new", () => {
  const all = [foreign, own, older];
  expect(listOwnBackupsToProve(drill(foreign), self, all, undefined)).toEqual([own, older]);
  expect(listOwnBackupsToProve(drill(foreign), self, all, older.rank)).toEqual([own]);
  expect(listOwnBackupsToProve(drill(own, { against: "revision" }), self, all, undefined)).toEqual([
    older,
  ]);
  for (const result of [drill(own), drill(foreign, { log }), drill(foreign, { generation: 2 })])
    expect(listOwnBackupsToProve(result, self, all, undefined)).toEqual([]);
});

it.each([
  ["1", "2", "live", false],
  ["1", "0", "live", true],
  ["0", "2", "recorded", true],
  ["0", "0", "recorded", true],
])(
  "the hashes 1 and, after a compaction, 2 against the recorded %s and the live %s",
  (recorded, live, against, isBad) => {
    const hashed = (hash: string, compactRevision: string) => ({ keys: 3, hash, compactRevision });
    const result = compareRestoredHashes(
      [hashed("1", "5"), hashed("2", "6")],
      [
        ["live", hashed(live, "6")],
        ["recorded", hashed(recorded, "5")],
      ],
    );
    expect([result.against, result.problem !== undefined]).toEqual([against, isBad]);
  },
);

it.each([
  [24, 7],
  [240, 20],
])("with a drill every %d hours, the notice comes after %d days", (everyHours, days) => {
  const due = noon + days * 24 * hour;
  expect(describeStalledExpiry({ provenAt: noon }, everyHours, due - 1)).toBeUndefined();
  expect(describeStalledExpiry({ provenAt: noon }, everyHours, due)).toContain(
    `proven no backup for ${days} days`,
  );
});
