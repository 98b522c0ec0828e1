/** Tests how NOSPACE is cleared, and which quotas would cause it. */

import {
  chooseNoSpaceStep,
  shouldClearNoSpace,
  hasQuotaHeadroom,
  mayDefragHelp,
  explainQuotaTooLow,
  type DatabaseUsage,
} from "../../../../../scripts/agent/decisions/space/noSpace.ts";

const mebibyte = 2 ** 20;
const gibibyte = 2 ** 30;

test("a database has room below 95 % of its quota, or 100 MB below it", () => {
  expect([949, 950].map((bytes) => hasQuotaHeadroom(bytes, 1000))).toEqual([true, false]);
  const limit = 8 * gibibyte - 100_000_000;
  expect([limit - 1, limit].map((bytes) => hasQuotaHeadroom(bytes, 8 * gibibyte))).toEqual([
    true,
    false,
  ]);
});

test("the next larger quota always makes room", () => {
  for (let full = 0.25; full < 8; full += 0.25) {
    expect(hasQuotaHeadroom(full * gibibyte + 10 * mebibyte, (full + 0.25) * gibibyte)).toBe(true);
  }
});

test("only the leader clears NOSPACE, and not while CORRUPT is raised", () => {
  const errors = ["memberID:7 alarm:NOSPACE "];
  const leader = { id: "a1", leader: "a1", errors };
  expect(shouldClearNoSpace(leader)).toBe(true);
  expect(shouldClearNoSpace({ ...leader, leader: "a2" })).toBe(false);
  expect(shouldClearNoSpace({ ...leader, errors: [] })).toBe(false);
  expect(shouldClearNoSpace({ ...leader, errors: [...errors, "alarm:CORRUPT "] })).toBe(false);
});

describe("the next step, while m1 leads", () => {
  const choose = (sizes: Record<string, number>, defragmenting: string[] = [], size = 3) => {
    const members = Object.entries(sizes).map(([name, dbBytes]) => ({
      name,
      dbBytes,
      isLeader: name === "m1",
      quotaBytes: 1000,
    }));
    const step = chooseNoSpaceStep(members, defragmenting, size);
    return "member" in step ? `${step.kind} ${step.member.name}` : Object.values(step).join(": ");
  };

  it("defragments full followers first, by number", () => {
    expect(choose({ m1: 1000, m10: 1000, m2: 1000 })).toBe("defragment m2");
    expect(choose({ m1: 1000, m2: 10, m3: 1000 })).toBe("defragment m3");
  });

  it("waits while any member defragments", () => {
    expect(choose({ m1: 1000, m3: 1000 }, ["m2"])).toBe("wait: m2 is still defragmenting");
  });

  it("defragments the leader only in a cluster of one", () => {
    expect(choose({ m1: 1000, m3: 10 })).toBe("handOver m3");
    expect(choose({ m1: 1000 })).toBe("wait: no follower answers that could take over from m1");
    expect(choose({ m1: 1000 }, [], 1)).toBe("defragment m1");
  });

  it("disarms when all members that answer have room", () => {
    expect(choose({ m1: 10, m2: 10 })).toBe("disarm");
  });
});

describe("a defragmentation", () => {
  const stillFull: DatabaseUsage = { dbBytes: 1000, inUseBytes: 1000, keys: 1000 };

  it("is tried once, even if all pages are in use", () => {
    expect(mayDefragHelp(stillFull, undefined)).toBe(true);
  });

  it.each<[string, Partial<DatabaseUsage>, boolean]>([
    ["nothing has changed", {}, false],
    ["a few leases have expired", { inUseBytes: 990, keys: 990 }, false],
    ["large values were deleted", { inUseBytes: 989 }, true],
    ["small keys were deleted, which freed no page", { keys: 989 }, true],
    ["the file has grown", { dbBytes: 1011 }, true],
  ])("after one in vain, when %s", (_, changes, again) => {
    expect(mayDefragHelp({ ...stillFull, ...changes }, stillFull)).toBe(again);
  });
});

describe("a lower quota", () => {
  const why = (dbMiB: number, inUseMiB?: number): string | undefined =>
    explainQuotaTooLow(0.25 * gibibyte, [
      { name: "m1", dbBytes: mebibyte, inUseBytes: mebibyte },
      { name: "m2", dbBytes: dbMiB * mebibyte, inUseBytes: inUseMiB && inUseMiB * mebibyte },
    ]);

  it("is allowed if every database has room", () => {
    expect(why(243, 243)).toBeUndefined();
    expect(explainQuotaTooLow(0.25 * gibibyte, [])).toBeUndefined();
  });

  it("is refused with the sizes and the lowest quota that fits", () => {
    expect(why(268, 267)).toBe(
      "backendQuotaGiB is 0.25 (256 MiB), but the database of m2 has 268 MiB, of which 267 MiB are in use: etcd accepts no writes once a database reaches its quota. Remedy: set backendQuotaGiB to 0.5 or more, or first delete keys, compact and defragment (`etcd-cluster etcdctl -- defrag --cluster`)",
    );
    expect(why(244, 244)).toMatch(/to 0\.5 or more/);
    expect(why(500, 500)).toMatch(/to 0\.75 or more/);
  });

  it("is refused for free space in the file too, which etcd counts", () => {
    expect(why(268, 20)).toMatch(/of which 20 MiB are in use: .* or first defragment /);
  });

  it("names the file's size alone for a member that is down", () => {
    expect(why(268)).toMatch(/m2 has 268 MiB: /);
  });
});
