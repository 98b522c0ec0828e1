/** Tests when a backup is due. */

import {
  findBackupDueReason,
  trackLogGrowth,
  type BackupScheduleFacts,
} from "../../../../../scripts/agent/decisions/backup/backupSchedule.ts";
import { backup, minute, noon } from "../../backups.ts";

const follower = { id: "b", leader: "a", isLearner: false };

describe("a backup is due", () => {
  const leader: BackupScheduleFacts = {
    status: { id: "a", leader: "a", isLearner: false },
    generation: 1,
    corrupt: false,
    newest: backup(),
    own: undefined,
    since: noon,
    everyMinutes: 15,
    now: noon + 15 * minute,
  };

  it.each<[string, Partial<BackupScheduleFacts>, ReturnType<typeof findBackupDueReason>]>([
    [
      "at once after a member has diverged",
      { lossTimes: [noon - 1, noon + 1], now: noon + 1 },
      "diverged",
    ],
    ["not for a divergence before the last one", { lossTimes: [noon], now: noon + 1 }, undefined],
    ["not for a divergence in the future", { lossTimes: [noon + 2], now: noon + 1 }, undefined],
    [
      "not twice for one divergence, whatever the bucket has",
      { lossTimes: [noon + 1], now: noon + 2, own: { at: noon + 1, generation: 1 } },
      undefined,
    ],
    [
      "not for a divergence on a follower",
      { lossTimes: [noon + 1], now: noon + 1, status: follower },
      undefined,
    ],
    [
      "as formed after a recovery",
      { lossTimes: [noon + 1], now: noon + 1, generation: 2 },
      "formed",
    ],
    ["when the last one is old enough", {}, "scheduled"],
    ["half a minute early rather than late", { now: noon + 14.5 * minute }, "scheduled"],
    ["not a moment before", { now: noon + 14.5 * minute - 1 }, undefined],
    ["right after formation", { newest: undefined, now: 0 }, "formed"],
    ["right after the next generation began", { generation: 2, now: noon }, "formed"],
    ["when the last one is from a far future", { now: noon - 6 * minute }, "scheduled"],
    ["not when a clock is a little late", { now: noon - 4 * minute }, undefined],
    ["for a new leader, when the last one is old", { since: noon + 14 * minute }, "scheduled"],
    ["not on a new follower, even without any", { status: follower, newest: undefined }, undefined],
    ["not when it is five minutes late", { now: noon - 5 * minute }, undefined],
    ["when it is later than that", { now: noon - 5 * minute - 1 }, "scheduled"],
    [
      "not while the last one that was taken here is young, whatever the bucket has",
      { newest: undefined, own: { at: noon + minute, generation: 1 } },
      undefined,
    ],
    [
      "though it was taken here, when it is of an older generation",
      { generation: 2, now: noon + minute, own: { at: noon, generation: 1 } },
      "formed",
    ],
    [
      "not while another member's is young, for a turn",
      { newest: backup({ member: "m2", takenAt: noon + 14 * minute }), since: noon + minute },
      undefined,
    ],
    [
      "after that, however young another member's is",
      { newest: backup({ member: "m2", takenAt: noon + 15 * minute }) },
      "scheduled",
    ],
    ["not on a follower", { status: follower }, undefined],
    ["once a day on a follower", { status: follower, now: noon + 24 * 60 * minute }, "scheduled"],
    [
      "not twice a day on a follower",
      {
        status: follower,
        now: noon + 36 * 60 * minute,
        own: { at: noon + 24 * 60 * minute, generation: 1 },
      },
      undefined,
    ],
    [
      "not without a leader",
      { status: { id: "a", leader: undefined, isLearner: false } },
      undefined,
    ],
    ["not on a learner", { status: { id: "a", leader: "a", isLearner: true } }, undefined],
    ["not when etcd does not answer", { status: undefined }, undefined],
    ["not while the roll is called", { generation: undefined, newest: undefined }, undefined],
    ["not from a member that is named corrupt", { corrupt: true, newest: undefined }, undefined],
  ])("%s", (_, changes, expected) => {
    expect(findBackupDueReason({ ...leader, ...changes })).toBe(expected);
  });

  const now = noon + 10 * minute;
  const behindBy = (ms: number, seconds = 1) => ({ archive: { reachedAt: now - ms, seconds } });
  const endedAgo = (ms: number) => ({
    lastAttempt: { startedAt: now - ms - 4 * minute, endedAt: now - ms, inUseBytes: 400 },
  });
  it.each<[string, Partial<BackupScheduleFacts>, "gap" | "diverged" | undefined]>([
    ["when the archive is over a minute overdue", behindBy(61_001), "gap"],
    ["not while it is less", behindBy(61_000), undefined],
    ["not while its uploads are rare", behindBy(2 * minute, 60), undefined],
    ["not for the archive on a follower", { status: follower }, undefined],
    ["not before the upload has noticed one", { own: { at: now - 1, generation: 1 } }, undefined],
    ["whatever a clock said that was ahead", { own: { at: now + 1, generation: 1 } }, "gap"],
    ["not until the log has had the link as long", endedAgo(4 * minute - 1), undefined],
    ["then, although the database has grown", { ...endedAgo(4 * minute), inUseBytes: 900 }, "gap"],
    ["sooner for a database that has shrunk", { ...endedAgo(minute), inUseBytes: 100 }, "gap"],
    ["not sooner than in proportion", { ...endedAgo(minute - 1), inUseBytes: 100 }, undefined],
    ["not by the schedule in the log's turn", { ...endedAgo(0), everyMinutes: 1 }, undefined],
    ["for a divergence even then", { ...endedAgo(0), lossTimes: [now] }, "diverged"],
    ["for a gap that no upload can close even then", { ...endedAgo(0), hasLogGap: true }, "gap"],
    ["if the last attempt is in the future", endedAgo(-1), "gap"],
  ])("%s", (_, changes, expected) => {
    const behind = { ...leader, ...behindBy(5 * minute), now, inUseBytes: 400 };
    expect(findBackupDueReason({ ...behind, ...changes })).toBe(expected);
  });

  it("less and less often for an archive that stays stuck, down to every 15 minutes", () => {
    const stuck = { ...leader, archive: { reachedAt: noon, seconds: 1 } };
    const minutes: number[] = [];
    let own: BackupScheduleFacts["own"];
    for (let passed = 1; passed <= 60; passed += 1) {
      const at = noon + passed * minute;
      if (findBackupDueReason({ ...stuck, own, now: at }) !== "gap") continue;
      own = { at, generation: 1 };
      minutes.push(passed);
    }
    expect(minutes).toEqual([2, 4, 8, 16, 31, 46]);
  });

  const log = { bytes: 2 ** 30, dbBytes: 2 ** 30 };
  it.each<[string, Partial<BackupScheduleFacts>, "grown" | undefined]>([
    ["when the log is as large as the database", {}, "grown"],
    ["not for a smaller log", { log: { ...log, bytes: 2 ** 30 - 1 } }, undefined],
    [
      "not for a short log after a tiny database",
      { log: { bytes: 2 ** 27 - 1, dbBytes: 1 } },
      undefined,
    ],
    ["not for the log within 15 minutes of the last", { now: noon + 14 * minute }, undefined],
    ["not for a follower's log", { status: follower }, undefined],
    ["not for a corrupt member's log", { corrupt: true }, undefined],
  ])("%s", (_, changes, expected) => {
    const own = { at: noon, generation: 1 };
    expect(findBackupDueReason({ ...leader, everyMinutes: 120, own, log, ...changes })).toBe(
      expected,
    );
  });
});

describe("the log since the newest backup", () => {
  const last = { after: "a", startedAt: 1, written: 100, bytes: 40 };
  it.each([
    ["grows by what etcd wrote", last, {}, 70],
    ["goes on over a restart of etcd", last, { startedAt: 2 }, 170],
    ["begins again with another backup", last, { after: "b" }, 0],
    ["begins with the first reading", undefined, {}, 0],
  ])("%s", (_, before, changes, bytes) => {
    const now = { after: "a", startedAt: 1, written: 130, ...changes };
    expect(trackLogGrowth(before, now)).toEqual({ ...now, bytes });
  });
});
