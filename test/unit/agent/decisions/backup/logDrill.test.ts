/** Tests the verdict of a drill of the log archive. */

import {
  isDrillDue,
  hasDrillPassed,
  mergeLogDrillResult,
  type DrillResult,
} from "../../../../../scripts/agent/decisions/backup/drill.ts";
import { backup, minute, noon } from "../../backups.ts";

describe("a drill of the log after a good backup", () => {
  const newest = backup();
  const good: DrillResult = {
    at: noon,
    seconds: 1,
    generation: 1,
    provenAt: noon,
    corrupt: [],
    newest: newest.key,
    proven: newest.key,
    against: "live",
  };
  const earlier = { ...good, provenAt: 1 };
  const bad = { kind: "bad", reason: "torn" } as const;
  const untried = { kind: "untried", reason: "SlowDown" } as const;
  const isDue = (last: DrillResult, minutes: number): boolean =>
    isDrillDue({
      isOurs: true,
      generation: 1,
      newest,
      last,
      everyHours: 24,
      now: noon + minutes * minute,
    });

  it("passes when there is no log", () => {
    expect(mergeLogDrillResult(good, undefined, earlier)).toEqual(good);
  });

  it("proves a backup from before the last compaction only if its log does", () => {
    const against = (provesBackup: boolean) =>
      mergeLogDrillResult(
        { ...good, against: "recorded" },
        { kind: "restored", revision: 9, isCompared: true, provesBackup },
        earlier,
      ).against;
    expect([against(true), against(false)]).toEqual(["live", "recorded"]);
  });

  it("fails on a bad log, and the backup stays proven", () => {
    const result = mergeLogDrillResult(good, bad, earlier);
    expect(hasDrillPassed(result)).toBe(false);
    expect(result).toMatchObject({ proven: newest.key, against: "live", corrupt: [] });
  });

  it("neither fails nor passes when it could not run, and is repeated after an hour", () => {
    const result = mergeLogDrillResult(good, untried, earlier);
    expect([hasDrillPassed(result), result.provenAt]).toEqual([true, 1]);
    expect([isDue(result, 59), isDue(result, 60), isDue(good, 60)]).toEqual([false, true, false]);
  });

  it("does not forget that the same log was bad when it could not run", () => {
    expect(hasDrillPassed(mergeLogDrillResult(good, untried, { ...earlier, log: bad }))).toBe(
      false,
    );
    expect(
      hasDrillPassed(mergeLogDrillResult(good, untried, { ...earlier, proven: "older", log: bad })),
    ).toBe(true);
  });
});
