/** Tests which backups are kept. */

import * as fc from "fast-check";

import type { BackupInfo } from "../../../../../scripts/agent/cluster/backupKey.ts";
import { compareLogPositions } from "../../../../../scripts/agent/cluster/logPosition.ts";
import { selectExpirableBackups } from "../../../../../scripts/agent/decisions/backup/thinning.ts";
import { backup, minute, noon } from "../../backups.ts";

const hour = 60 * minute;
const day = 24 * hour;
const all = { generation: 9, term: 1, index: 1 };

/** Backups at these hours after noon, and their generations. */
function taken(...at: readonly (readonly [hours: number, generation?: number])[]): BackupInfo[] {
  return at.map(([hours, generation = 1], index) =>
    backup({ rank: { generation, term: 1, index }, takenAt: noon + hours * hour }),
  );
}

/** What may expire: the number of the backup, and how. */
function verdicts(
  own: readonly BackupInfo[],
  changes: Partial<Parameters<typeof selectExpirableBackups>[1]> = {},
) {
  const by = { newest: own.at(-1)?.key ?? "", proven: all, keepLast: 1, ...changes };
  return selectExpirableBackups(own, by).map(
    ({ key, tag }) => `${own.findIndex((each) => each.key === key)} ${tag.value}`,
  );
}

describe("a member's own backups", () => {
  it("all stay for a day", () => {
    expect(verdicts(taken([0], [0.25], [0.5], [24]))).toEqual([]);
    expect(verdicts(taken([0], [0.25], [0.5], [24.25]))).toEqual(["0 yes"]);
  });

  it("do not give way to an unproven one", () => {
    const own = taken([0], [1], [2], [100]);
    const keys = own.map(({ key }) => key);
    const expirable = (unproven: number) =>
      selectExpirableBackups(
        own,
        { newest: keys[3] ?? "", proven: all, keepLast: 1 },
        new Set([keys[unproven] ?? ""]),
      ).map(({ key, tag }) => `${keys.indexOf(key)} ${tag.value}`);
    expect(expirable(3)).toEqual([]);
    expect(expirable(0)).toEqual(["1 yes", "2 thinned", "0 yes"]);
  });

  it("stay once a day after that", () => {
    const own = taken([0], [1], [12], [13], [100]);
    expect(verdicts(own)).toEqual(["0 yes", "1 thinned", "2 yes", "3 thinned"]);
  });

  it("stay if they are among the newest, or nothing newer was proven", () => {
    const own = taken([0], [0.25], [0.5], [0.75], [100]);
    expect(verdicts(own)).toEqual(["0 yes", "1 thinned", "2 thinned", "3 thinned"]);
    expect(verdicts(own, { keepLast: 3 })).toEqual(["0 yes", "1 thinned"]);
    const proven = { generation: 1, term: 1, index: 1 };
    expect(verdicts(own, { proven })).toEqual(["0 yes"]);
  });

  it("stay for keepDays if they are the last of their generation, and through the grace", () => {
    const own = taken([0], [0.25], [0.5], [0.6, 2], [0.75, 2], [100, 3]);
    expect(verdicts(own)).toEqual(["0 yes", "1 thinned", "3 yes"]);
    const hasGraceEnded = true;
    expect(verdicts(own, { hasGraceEnded })).toEqual([
      "0 yes",
      "1 thinned",
      "2 yes",
      "3 yes",
      "4 yes",
    ]);
    const proven = { generation: 2, term: 1, index: 4 };
    expect(verdicts(own, { hasGraceEnded, proven })).toEqual([
      "0 yes",
      "1 thinned",
      "2 yes",
      "3 yes",
    ]);
  });

  it("stay when no new ones come, and when there are none", () => {
    expect(verdicts(taken([0], [0.25], [0.5]))).toEqual([]);
    expect(verdicts([])).toEqual([]);
  });

  it("never leave a longer gap than promised, whatever was taken when, and however often they are thinned out", () => {
    const step = fc.record({
      minutes: fc.integer({ min: 1, max: 240 }),
      elects: fc.boolean(),
      recovers: fc.integer({ min: 0, max: 40 }).map((one) => one === 0),
      drills: fc.integer({ min: 0, max: 20 }).map((one) => one === 0),
    });
    fc.assert(
      fc.property(
        fc.array(step, { minLength: 50, maxLength: 250 }),
        fc.integer({ min: 1, max: 40 }),
        (steps, keepLast) => {
          let own: BackupInfo[] = [];
          let rank = { generation: 1, term: 1, index: 1 };
          let proven = { ...rank, index: 0 };
          let now = noon;
          const newestOf = new Map<number, string>();
          const longest = Math.max(...steps.map(({ minutes }) => minutes)) * minute;
          for (const { minutes, elects, recovers, drills } of steps) {
            now += minutes * minute;
            rank = {
              generation: rank.generation + Number(recovers),
              term: rank.term + Number(elects),
              index: rank.index + 1,
            };
            const newest = backup({ rank, takenAt: now });
            own.push(newest);
            newestOf.set(rank.generation, newest.key);
            if (drills) proven = rank;
            const gone = new Set(
              selectExpirableBackups(own, { newest: newest.key, proven, keepLast })
                .filter(({ tag }) => tag.value === "thinned")
                .map(({ key }) => key),
            );
            const last = new Set(own.slice(-keepLast));
            for (const each of own.filter(({ key }) => gone.has(key))) {
              expect(now - each.takenAt).toBeGreaterThan(day);
              expect(compareLogPositions(each.rank, proven)).toBeLessThan(0);
              expect(last.has(each)).toBe(false);
              expect(newestOf.get(each.rank.generation)).not.toBe(each.key);
            }
            // The bucket may delete at once.
            own = own.filter(({ key }) => !gone.has(key));
          }
          own.forEach(({ takenAt }, at) => {
            const before = own[at - 1]?.takenAt ?? takenAt;
            expect(takenAt - before).toBeLessThanOrEqual(day + longest);
          });
        },
      ),
      { numRuns: 60 },
    );
  });
});
