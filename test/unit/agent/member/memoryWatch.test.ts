/** Tests the samples of the memory in use. */

import { readAnonymousMiB } from "../../../../scripts/agent/adapters/machine/memory.ts";
import { chooseMemoryPeak } from "../../../../scripts/agent/decisions/member/memoryPeak.ts";

test.each([
  ["a higher sample replaces the peak", 95, 1, true, 95],
  ["a peak lasts a minute", 10, 60_000, true, 90],
  ["then it ends", 10, 60_001, true, 10],
  ["but not while etcd is down", 0, 3_600_000, false, 90],
])("%s", (_, percent, atMs, isUp, expected) => {
  expect(chooseMemoryPeak({ percent: 90, atMs: 0 }, { percent, atMs }, isUp).percent).toBe(
    expected,
  );
});

(process.platform === "linux" ? test : test.skip)("a process's memory is read in MiB", async () => {
  const held = Buffer.alloc(64 * 2 ** 20, 1);
  const bytes = 2 ** 20 * (await readAnonymousMiB(process.pid));
  expect(bytes).toBeGreaterThan(held.length);
  expect(bytes).toBeLessThan(1024 * process.resourceUsage().maxRSS);
  expect(await readAnonymousMiB(0)).toBe(0);
});
