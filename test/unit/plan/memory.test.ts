/** Tests how a member's memory is divided. */

import {
  computeMemoryUsedPercent,
  deriveEtcdMemorySettings,
  estimateInstanceMemoryMiB,
} from "../../../components/contract/limits/memory.ts";
import { listMemoryWarnings } from "../../../components/plan/settings/memoryWarnings.ts";
import {
  resolveClusterOptions,
  type ClusterOptions,
} from "../../../components/plan/settings/options.ts";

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

test.each([
  ["etcd at Go's limit", 1248, 600, 75],
  ["etcd, in a container on a large host", 1500, 20_000, 90],
  ["another program", 100, 100, 95],
])("the memory in use by %s", (_, etcdMiB, availableMiB, percent) => {
  expect(computeMemoryUsedPercent({ machineMiB: 2048, etcdMiB, availableMiB })).toBe(percent);
});

test.each<[ClusterOptions, string[]]>([
  [{}, []],
  [{ backendQuotaGiB: 4, maxRequestMiB: 10 }, []],
  [{ instanceType: "t3.micro", backendQuotaGiB: 0.5 }, []],
  [{ instanceType: "i4i.large", backendQuotaGiB: 8 }, []],
  [
    { backendQuotaGiB: 4.25 },
    ["backendQuotaGiB is 4.25, but m7i.large carries a database of 4 GiB, half of its memory"],
  ],
  [
    { instanceType: "t3.small", backendQuotaGiB: 1, maxRequestMiB: 10 },
    ["maxRequestMiB is 10, so t3.small keeps only 55 writes in memory"],
  ],
  [{ etcdMemory: { snapshotCount: 5205, snapshotCatchupEntries: 5000, limitMiB: 0 } }, []],
  [
    { etcdMemory: { snapshotCount: 5206, snapshotCatchupEntries: 100_000, limitMiB: 7808 } },
    [
      "etcdMemory.snapshotCount is 5206, so writes of 1535 KiB can exhaust the memory of m7i.large",
      "etcdMemory.snapshotCatchupEntries is 100000, so writes of 79 KiB can exhaust the memory of m7i.large",
    ],
  ],
  [{ etcdMemory: { limitMiB: 1 } }, ["etcdMemory.limitMiB is 1, but m7i.large needs 96 to 7808"]],
  [
    { etcdMemory: { limitMiB: 8192 } },
    ["etcdMemory.limitMiB is 8192, but m7i.large needs 96 to 7808"],
  ],
])("the warnings of %j", (given, expected) => {
  const warnings = listMemoryWarnings(resolveClusterOptions("etcd", given));
  expect(warnings.map((text) => text.split(":")[0])).toEqual(expected);
});
