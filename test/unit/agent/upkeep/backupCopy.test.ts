/** Tests how the agent follows the copy in the second region. */

import {
  describeCopyBehind,
  trackBackupCopy,
  type BackupCopyState,
} from "../../../../scripts/agent/upkeep/backupCopy.ts";

/** An hour with a backup every `every` minutes. Returns the longest lag, and the final state. */
async function follow(every: number, hasArrived: (takenAt: number, now: number) => boolean) {
  let state: BackupCopyState = {};
  let longest = 0;
  for (let now = 0; now <= 60; now += 1) {
    const takenAt = now - (now % every);
    state = await trackBackupCopy(state, { key: String(takenAt), takenAt }, now, (key) =>
      Promise.resolve(hasArrived(Number(key), now)),
    );
    longest = Math.max(longest, now - (state.pending?.since ?? now));
  }
  return { longest, copiedAt: state.copiedAt, isWaiting: state.pending !== undefined };
}

test("frequent backups do not hide that replication has stopped", async () => {
  expect(await follow(5, (takenAt) => takenAt < 10)).toEqual({
    longest: 50,
    copiedAt: 5,
    isWaiting: true,
  });
});

test("replication that takes longer than the time between backups is not behind for ever", async () => {
  const slow = await follow(1, (takenAt, now) => now >= takenAt + 3);
  expect(slow).toEqual({ longest: 2, copiedAt: 57, isWaiting: true });
});

test("a backup that S3 has given up on is made good by the next one", async () => {
  expect(await follow(20, (takenAt) => takenAt !== 20)).toEqual({
    longest: 19,
    copiedAt: 60,
    isWaiting: false,
  });
});

test("a bucket that cannot be listed does not end a wait", async () => {
  const waiting = { pending: { key: "a", takenAt: 1, since: 2 } };
  expect(await trackBackupCopy(waiting, undefined, 9, () => Promise.resolve(true))).toBe(waiting);
});

test("`status` says that expiry has stopped once a backup has waited for half an hour", () => {
  const waiting = { pending: { key: "a", takenAt: 0, since: 0 } };
  expect(describeCopyBehind({ copiedAt: 0 }, 1_800_001)).toBeUndefined();
  expect(describeCopyBehind(waiting, 1_800_000)).toBeUndefined();
  expect(describeCopyBehind(waiting, 1_800_001)).toMatch(
    /do not expire, .*`etcd-cluster runbook copy-behind`$/,
  );
});
