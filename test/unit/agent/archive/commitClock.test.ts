/** Tests the times that late uploads give their entries. */

import { CommitClock } from "../../../../scripts/agent/archive/commitClock.ts";

it("an entry has the time of the first sample that includes it, and never a future one", () => {
  const clock = new CommitClock();
  clock.recordIndex(10n, 1000);
  clock.recordIndex(15n, 1500);
  clock.recordIndex(20n, 2000);
  clock.recordIndex(20n, 5000);
  const times = [3n, 10n, 11n, 20n, 21n].map((index) => clock.findCommitTime(index, 9000));
  expect(times).toEqual([1000, 1000, 2000, 2000, 9000]);
  expect(clock.findCommitTime(20n, 1800)).toBe(1800);
});

it("only the last hour's samples are kept", () => {
  const clock = new CommitClock();
  for (let second = 1; second <= 3700; second += 1)
    clock.recordIndex(BigInt(second), 1000 * second);
  expect(clock.findCommitTime(1n)).toBe(101_000);
});
