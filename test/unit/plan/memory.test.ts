/** Tests how a member's memory is divided. */

import {
  deriveEtcdMemorySettings,
  estimateInstanceMemoryMiB,
} from "../../../components/contract/memory.ts";

test.each([
  ["t3.nano", 512],
  ["t4g.small", 2048],
  ["t3a.2xlarge", 32_768],
  ["c7g.medium", 2048],
  ["m7i-flex.large", 8192],
  ["m7i.xlarge", 16_384],
  ["r6i.12xlarge", 393_216],
  ["m5.metal", undefined],
  ["trn1.2xlarge", undefined],
  ["i4i.large", undefined],
])("%s has %s MiB", (type, mib) => {
  expect(estimateInstanceMemoryMiB(type)).toBe(mib);
});

test.each([
  [2048, 1.5, false, [610, 369, 1248]],
  [2048, 1.5, true, [241, 369, 1248]],
  [2048, 10, false, [36, 55, 1248]],
  [8192, 1.5, false, [2862, 1735, 5856]],
  [32_768, 1.5, false, [10_000, 5000, 24_288]],
  [400, 10, false, [10, 10, 75]],
])("the settings for %d MiB and requests of %d MiB (3.5: %s)", (mib, request, is35, values) => {
  const [snapshotCount, snapshotCatchupEntries, limitMiB] = values;
  expect(deriveEtcdMemorySettings(mib, request, is35)).toEqual({
    snapshotCount,
    snapshotCatchupEntries,
    limitMiB,
  });
});
