/** Tests that upkeep leaves a healthy cluster alone for 400 days, and that its bucket stops growing. */

import { dayMs } from "./bucketModel.ts";
import {
  day,
  gibibyte,
  keepDays,
  lookMinutes,
  simulateYear,
  toClock,
  type Load,
} from "./yearModel.ts";

const steadyLoads = {
  idle: { liveBytes: () => 1e5 },
  Patroni: { liveBytes: () => 1e5, overwrittenPerSecond: 200 },
  "Kubernetes with 4 GiB": {
    liveBytes: () => 4 * gibibyte,
    overwrittenPerSecond: 6e5,
    quotaGiB: 8,
    compaction: { every: 5.003, keeps: 5 },
  },
  "steady overwrites": { liveBytes: () => 2e7, overwrittenPerSecond: 1e5 },
} satisfies Record<string, Load>;

/** Two bursts of 110 MB every 35 hours, which leaves just enough time to defragment in between. */
const bursts: Load = {
  liveBytes: (time) => ([0, 8].includes((time / lookMinutes) % 91) ? 1.1e8 : 1e6),
};

/** The agents' own compactions hold the file at 92 % of the quota. */
const fillsQuota: Load = {
  liveBytes: () => 5e7,
  overwrittenPerSecond: 1e6,
  compaction: { every: 4, keeps: 28 },
};

type Year = ReturnType<typeof simulateYear>;

function expectBoundedBucket({ days }: Year) {
  const findMost = (from: number, to: number) =>
    Math.max(...days.slice(from - 1, to).map(({ storedBytes }) => storedBytes));
  expect(findMost(300, 400) / findMost(50, 150)).toBeLessThanOrEqual(1.3);
  expect(days.flatMap(({ notices }) => notices)).toEqual([]);
}

function expectOneMoveADayAtMost({ routineMoves }: Year) {
  const pauses = routineMoves.slice(1).map((time, at) => time - (routineMoves[at] ?? 0));
  expect(Math.min(...pauses)).toBeGreaterThanOrEqual(day);
}

describe.each([1, 3, 5])("a cluster of %d", (size) => {
  it.each(Object.entries(steadyLoads))("is left alone under the load %s", (_, load) => {
    const year = simulateYear(load, { size });
    expect(Math.max(...year.defragmentations)).toBeLessThanOrEqual(14);
    expect(year.routineMoves).toEqual([]);
    expectBoundedBucket(year);
  });

  it("gives back the space of bursts, and moves the leader at most once a day", () => {
    const year = simulateYear(bursts, { size });
    expect(Math.min(...year.defragmentations)).toBeGreaterThan(0);
    expectOneMoveADayAtMost(year);
    expectBoundedBucket(year);
  });

  it("lets backups expire while overwrites fill the quota", () => {
    expectBoundedBucket(simulateYear(fillsQuota, { size }));
  });

  it("lets backups expire under Kubernetes without a log archive", () => {
    expectBoundedBucket(
      simulateYear(steadyLoads["Kubernetes with 4 GiB"], { size, hasLog: false }),
    );
  });

  it.each([
    [82, 46],
    [94, 53],
    [94, 5],
    [50, 5],
  ])(
    "shrinks files of %d % of the quota within three days, once %d % are left",
    (before, after) => {
      const toBytes = (percent: number) => (percent / 100) * 2 * gibibyte;
      // The deleted data stays for two hours, until the default compaction has passed it.
      const load = { liveBytes: (time: number) => toBytes(time < 10 * day + 120 ? before : after) };
      const { days, defragmentations, routineMoves } = simulateYear(load, {
        size,
        reboots: false,
        days: 13,
      });
      expect([days[9]?.largestFile, days[12]?.largestFile]).toEqual([before, after].map(toBytes));
      expect(defragmentations).toEqual(Array(size).fill(1));
      expect(routineMoves).toHaveLength(size === 1 ? 0 : 1);
    },
  );
});

it.each([3, 5])(
  "with one of %d agents stopped, bursts move the leader at most once a day",
  (size) => {
    const year = simulateYear(bursts, { size, stoppedAgent: "m1" });
    expect(Math.min(...year.defragmentations)).toBeGreaterThan(0);
    expectOneMoveADayAtMost(year);
  },
);

it("a stopped agent does not keep the leader's file from shrinking", () => {
  const load = { liveBytes: (time: number) => (time < day ? gibibyte : 1e6) };
  const { days } = simulateYear(load, { size: 3, stoppedAgent: "m1", reboots: false, days: 6 });
  expect(days.at(-1)?.largestFile).toBe(1e6);
});

it("drills replay long logs too", () => {
  const { drilledAges } = simulateYear(steadyLoads.Patroni, { size: 3, reboots: false });
  expect(drilledAges.filter((age) => age >= 60).length / drilledAges.length).toBeGreaterThan(0.3);
});

describe.each([3, 5])("a cluster of %d with a replica", (size) => {
  const toDay = (clock: number) => (clock - toClock(0)) / dayMs;
  /** Days until the weekly run, until midnight, and for which S3 keeps the noncurrent version. */
  const lateDays = 7 + 1 + 7;

  it.each([
    { upgradeDay: 0, restoreDay: 50, shrinkDay: 60 },
    { upgradeDay: 0, restoreDay: 60, shrinkDay: 50 },
    { upgradeDay: 100, restoreDay: 10, shrinkDay: 20 },
    { upgradeDay: 100, restoreDay: 10, shrinkDay: 110 },
  ])("keeps no older version after a restore and a shrink: %j", (events) => {
    const last = Math.max(...Object.values(events));
    const { days } = simulateYear(steadyLoads.Patroni, {
      size,
      ...events,
      hasReplica: true,
      days: last + keepDays + lateDays + 1,
    });
    expect(toDay(days.at(-1)?.oldest ?? 0)).toBeGreaterThan(last);
  });

  it("keeps no version longer than a daily backup after a restore", () => {
    const { days } = simulateYear(steadyLoads.Patroni, {
      size,
      restoreDay: 50,
      hasReplica: true,
      days: 150,
    });
    const ages = days.map(({ oldest }, at) => at + 0.5 - toDay(oldest));
    expect(Math.max(...ages)).toBeLessThanOrEqual(keepDays + 1 + 7 + 1);
  });

  it("loses nothing that 0.5.0 kept within keepDays of the upgrade", () => {
    const events = { size, restoreDay: 10, shrinkDay: 20, hasReplica: true, days: 100 + keepDays };
    const listOld = (upgradeDay: number) =>
      simulateYear(steadyLoads.Patroni, { ...events, upgradeDay }).buckets.all.map(({ current }) =>
        [...current.values()].filter(({ storedAt }) => toDay(storedAt) < 90).map(({ key }) => key),
      );
    const [kept = [], copied] = listOld(Infinity);
    const kinds = new Set(kept.map((key) => key.split("/").slice(0, 2).join("/")));
    expect([...kinds]).toEqual(
      expect.arrayContaining(["control/sources", "backups/m1", "backups/m3"]),
    );
    expect(listOld(100)).toEqual([kept, copied]);
  });
});
