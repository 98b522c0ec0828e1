/** Tests when a restore drill is due, and its verdict. */

import { buildBackupKey } from "../../../../../components/contract/stored/backupKey.ts";
import { getRecordedKeyHash } from "../../../../../scripts/agent/backup/store.ts";
import type { BackupInfo } from "../../../../../scripts/agent/cluster/backupKey.ts";
import type { KeyCountAndHash } from "../../../../../scripts/agent/cluster/memberList.ts";
import {
  checkDrillMemory,
  compareRestoredKeys,
  isDrillDue,
  hasDrillPassed,
  type DrillResult,
  type DrillScheduleFacts,
} from "../../../../../scripts/agent/decisions/backup/drill.ts";

const hour = 3_600_000;
const noon = Date.UTC(2026, 0, 2, 12);

function backup(generation: number, index: number): BackupInfo {
  const parts = {
    member: "m1",
    rank: { generation, term: 2, index },
    revision: 17,
    takenAt: noon,
    sha256: "a".repeat(64),
  };
  return { key: buildBackupKey(parts), ...parts };
}

const restored: KeyCountAndHash = { keys: 3, hash: "77", compactRevision: "5" };
const same: KeyCountAndHash = { keys: 3, hash: "77", compactRevision: "5" };

describe("what was restored", () => {
  it.each<[string, KeyCountAndHash | undefined, KeyCountAndHash | undefined, object]>([
    ["is right by the live cluster", same, undefined, { against: "live" }],
    [
      "is right by the live cluster, whatever was recorded",
      same,
      { ...same, keys: 9 },
      { against: "live" },
    ],
    ["is right by what was recorded", undefined, same, { against: "recorded" }],
    [
      "is compared with what was recorded when the live cluster has compacted since",
      { ...same, hash: "1", compactRevision: "6" },
      same,
      { against: "recorded" },
    ],
    [
      "is right by its revision alone when nothing can be compared",
      { ...same, compactRevision: "6" },
      { ...same, compactRevision: "4" },
      { against: "revision" },
    ],
    [
      "has lost keys",
      { ...same, keys: 4 },
      undefined,
      { against: "live", problem: "restored, it has 3 keys instead of 4" },
    ],
    [
      "has other values",
      undefined,
      { ...same, hash: "78" },
      { against: "recorded", problem: "restored, its keys have the hash 77 instead of 78" },
    ],
    [
      "is not saved by a recorded hash when the live cluster says otherwise",
      { ...same, hash: "78" },
      same,
      { against: "live", problem: "restored, its keys have the hash 77 instead of 78" },
    ],
  ])("%s", (_, live, recorded, expected) => {
    expect(
      compareRestoredKeys(restored, [
        ["live", live],
        ["recorded", recorded],
      ]),
    ).toEqual(expected);
  });

  it("is compared with a record only if that is whole", () => {
    const common = {
      "etcd-version": "3.6.14",
      "cluster-uid": "11111111-2222-4333-8444-555555555555",
      reason: "asked",
    };
    const whole = { ...common, keys: 3, hash: "77", "compact-revision": "5" };
    expect(getRecordedKeyHash(whole)).toEqual(same);
    expect(getRecordedKeyHash({ ...common, keys: 3, hash: "77" })).toBeUndefined();
    expect(getRecordedKeyHash(undefined)).toBeUndefined();
  });
});

describe("a drill is due", () => {
  const newest = backup(1, 42);
  const last: DrillResult = {
    at: noon,
    seconds: 3,
    generation: 1,
    newest: newest.key,
    proven: newest.key,
    against: "live",
    provenAt: noon,
    corrupt: [],
  };
  const situation: DrillScheduleFacts = {
    isOurs: true,
    generation: 1,
    newest,
    last,
    everyHours: 24,
    now: noon + 24 * hour,
  };
  const bad: DrillResult = { ...last };
  delete bad.proven;

  it.each<[string, Partial<DrillScheduleFacts>, boolean]>([
    ["once a day", {}, true],
    ["not a moment before, at the latest", { last: { ...last, at: 0 }, now: 24 * hour - 1 }, false],
    ["up to two hours early", { last: { ...last, at: 996 }, now: 22.01 * hour }, true],
    ["never earlier", { last: { ...last, at: 996 }, now: 22 * hour }, false],
    ["when the last one is from the future", { now: noon - 1 }, true],
    ["at once after the first backup", { last: undefined, now: noon }, true],
    ["not before the first backup", { last: undefined, newest: undefined }, false],
    ["not on the leader", { isOurs: false }, false],
    ["not while the roll is called", { generation: undefined }, false],
    [
      "at once in a new generation, with its first backup",
      { generation: 2, newest: backup(2, 1), now: noon },
      true,
    ],
    ["not in a new generation before that", { generation: 2, now: noon }, false],
    [
      "an hour after a bad one, when there is another backup",
      { last: bad, newest: backup(1, 43), now: noon + hour },
      true,
    ],
    [
      "not earlier after a bad one",
      { last: bad, newest: backup(1, 43), now: noon + hour - 1 },
      false,
    ],
    ["not with the same bad one", { last: bad, now: noon + hour }, false],
  ])("%s", (_, changes, expected) => {
    expect(isDrillDue({ ...situation, ...changes })).toBe(expected);
  });

  it("has found the newest backup right, or not", () => {
    expect(hasDrillPassed(last)).toBe(true);
    expect(hasDrillPassed(bad)).toBe(false);
    expect(hasDrillPassed({ ...last, newest: backup(1, 43).key })).toBe(false);
  });
});

test("a drill is refused only for data that cannot stay in memory", () => {
  expect(checkDrillMemory(2 ** 30, 2048)).toBeUndefined();
  expect(checkDrillMemory(1.8 * 2 ** 30, 2048)).toBe(
    "1843 MiB of data do not fit in the 1664 MiB of memory that a drill can use: set a larger instanceType",
  );
});
