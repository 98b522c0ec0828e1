/** Tests when a member makes room before NOSPACE, and how much. */

import {
  addSizeSample,
  chooseCompactionStep,
  chooseOwnDefragStep,
  forecastSpace,
  shouldCompactEarly,
  type SizeSample,
  type SpaceForecast,
} from "../../../../../scripts/agent/decisions/space/nearQuota.ts";
import type { MemberQuotaUsage } from "../../../../../scripts/agent/decisions/space/noSpace.ts";

const mebibyte = 2 ** 20;
const quotaBytes = 256 * mebibyte;

/** Sizes in MiB, five seconds and 100 revisions apart. */
function buildSamples(inUse: readonly number[], file = inUse): SizeSample[] {
  return inUse.map((used, index) => ({
    at: 5000 * index,
    revision: BigInt(8000 + 100 * index),
    dbInUseBytes: used * mebibyte,
    dbSizeBytes: (file[index] ?? 0) * mebibyte,
  }));
}

function buildForecast(inUse: readonly number[], file = inUse): SpaceForecast {
  const forecast = forecastSpace(buildSamples(inUse, file), quotaBytes);
  if (forecast === undefined) throw new Error("too few samples");
  return forecast;
}

it("forecasts from the last ten seconds, and not from less", () => {
  const samples = buildSamples([1, 2, 3, 4, 5]);
  expect(samples.reduce<SizeSample[]>(addSizeSample, [])).toEqual(samples.slice(2));
  expect(forecastSpace(samples.slice(3), quotaBytes)).toBeUndefined();
});

describe("an early compaction", () => {
  const imminent = buildForecast([179, 189, 199]);

  it.each<[string, number[], boolean]>([
    ["2 MiB/s, 58 MiB left", [178, 188, 198], false],
    ["2 MiB/s, 57 MiB left", [179, 189, 199], true],
    ["2 MiB/s since a compaction", [220, 189, 199], true],
    ["slow growth at 94 %", [240, 240, 240.1], false],
    ["slow growth at 95 %", [243, 243, 243.1], false],
    ["95 %, with room for a minute", [243, 243, 244], true],
    ["slow growth at 99 %", [254, 254, 254.01], true],
    ["a burst that has ended at 72 %", [140, 185, 185.01], false],
    ["no growth at 98 %", [250, 250, 250], false],
    ["a burst below 70 %", [0, 90, 179], false],
  ])("with %s", (_, inUse, isDue) => {
    expect(shouldCompactEarly(buildForecast(inUse), true)).toBe(isDue);
  });

  it("never happens while compaction is off", () => {
    expect(shouldCompactEarly(imminent, false)).toBe(false);
  });

  it("that ran out of history is repeated only when the room has halved", () => {
    expect(shouldCompactEarly(imminent, true, 114 * mebibyte)).toBe(false);
    expect(shouldCompactEarly(imminent, true, 115 * mebibyte)).toBe(true);
  });

  it.each<[string, bigint, number, number[], bigint | string]>([
    ["begins with the oldest eighth", 0n, 57, [], 1000n],
    ["goes on until a tenth of the quota is gained", 1000n, 83, [], 1875n],
    ["ends then", 1000n, 84, [], "enough"],
    ["doubles after a slow step without gain", 0n, 57, [60_000], 2000n],
    ["hardly grows after a quick one", 0n, 57, [15], 1007n],
    ["outruns the writers", 7900n, 57, [], 7950n],
    ["spares the recent revisions", 7990n, 57, [], 8000n],
    ["gives up at them", 8000n, 57, [], "exhausted"],
  ])("%s", (_, compactRevision, room, fruitlessStepsMs, step) => {
    const progress = { compactRevision, roomBytes: room * mebibyte, fruitlessStepsMs };
    expect(String(chooseCompactionStep(imminent, progress))).toBe(String(step));
  });
});

describe("a defragmentation near the quota", () => {
  it.each<[string, string, number[], number[]]>([
    ["needless", "a compaction has stopped the growth", [235, 200, 210], [235, 245, 245]],
    ["needless", "little is free", [230, 230, 230], [252, 252, 252]],
    ["useful", "a full file has free pages", [200, 200, 200], [252, 252, 252]],
    ["urgent", "free pages are not reused", [140, 150, 160], [190, 200, 210]],
  ])("is %s if %s", (need, _, inUse, file) => {
    expect(buildForecast(inUse, file).defragmentation).toBe(need);
  });

  const useful = buildForecast([200, 200, 200], [252, 252, 252]);
  const buildMembers = (...sizes: number[]): MemberQuotaUsage[] =>
    sizes.map((size, index) => ({
      name: `m${index + 1}`,
      isLeader: index === 0,
      dbBytes: size * mebibyte,
      quotaBytes,
    }));

  it.each<[string, string, MemberQuotaUsage[], string[], object]>([
    ["runs beside a dead member", "m2", buildMembers(252, 252), [], { kind: "defragment" }],
    ["waits for another", "m2", buildMembers(252, 252), ["m3"], { kind: "wait" }],
    ["waits for a leader", "m2", buildMembers(252, 252, 252).slice(1), [], { kind: "wait" }],
    ["takes a follower first", "m1", buildMembers(252, 250, 252), [], { kind: "wait" }],
    [
      "moves the leader to one with room",
      "m1",
      buildMembers(252, 252, 200),
      [],
      { kind: "handOver", to: { name: "m3" } },
    ],
  ])("%s", (_, self, members, defragmenting, step) => {
    expect(chooseOwnDefragStep(self, useful, { members, defragmenting }, 3)).toMatchObject(step);
  });

  it("stops a cluster of one only if it is urgent", () => {
    const usage = { members: buildMembers(252), defragmenting: [] };
    const urgent = { ...useful, defragmentation: "urgent" } as const;
    expect(chooseOwnDefragStep("m1", useful, usage, 1).kind).toBe("wait");
    expect(chooseOwnDefragStep("m1", urgent, usage, 1).kind).toBe("defragment");
  });
});
