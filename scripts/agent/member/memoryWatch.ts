/** Samples the memory in use, for the metrics and `status`. */

import { freemem } from "node:os";

import { computeMemoryUsedPercent } from "../../../components/contract/limits/memory.ts";
import { loadCachedApprovedState, type Machine } from "../adapters/machine/desiredState.ts";
import {
  readAnonymousMiB,
  readMachineMemoryMiB,
  readMemoryPeak,
} from "../adapters/machine/memory.ts";
import { writeFileDurably } from "../adapters/os/files.ts";
import { cacheAsync } from "../adapters/os/memoize.ts";
import { paths } from "../adapters/os/paths.ts";
import type { EtcdServiceWatch } from "../adapters/os/systemd.ts";
import { chooseMemoryPeak, type MemorySample } from "../decisions/member/memoryPeak.ts";

export function createMemoryTick(machine: Machine, service: EtcdServiceWatch): () => Promise<void> {
  const readMachineMiB = cacheAsync(
    async () => readMachineMemoryMiB((await loadCachedApprovedState(machine)).config),
    60_000,
  );
  let peak: MemorySample | undefined;
  return async () => {
    const { pid, state } = await service.look();
    const percent = computeMemoryUsedPercent({
      machineMiB: await readMachineMiB(),
      availableMiB: freemem() / 2 ** 20,
      etcdMiB: await readAnonymousMiB(pid),
    });
    const atMs = performance.now();
    // The kernel may kill the agent before etcd, so continue with the previous agent's peak.
    peak ??= { percent: (await readMemoryPeak()) ?? 0, atMs };
    peak = chooseMemoryPeak(peak, { percent, atMs }, state === "active");
    await writeFileDurably(paths.memoryPeak, `${peak.percent}\n`);
  };
}
