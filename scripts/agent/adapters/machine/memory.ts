/** Reads how much memory this machine has and uses. */

import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { totalmem } from "node:os";

import type { MemberConfig } from "../../../../components/contract/stored/memberConfig.ts";
import { estimateInstanceMemoryMiB } from "../../../../components/contract/limits/memory.ts";
import { readFileIfExists } from "../os/files.ts";
import { paths } from "../os/paths.ts";

/**
 * A container sees its host's memory, and not the limit that the host has put on it, so there the
 * instance type counts.
 */
export function readMachineMemoryMiB({ machine }: MemberConfig): number {
  const limitMiB =
    machine !== undefined && existsSync(paths.container)
      ? estimateInstanceMemoryMiB(machine.instanceType)
      : undefined;
  return Math.min(totalmem() / 2 ** 20, limitMiB ?? Infinity);
}

/** Leaves out the mapped database, which the kernel can evict. 0 if the process is gone. */
export async function readAnonymousMiB(pid: number): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, "utf8").catch(() => "");
  return Number(/^RssAnon:\s+(\d+)/m.exec(status)?.[1] ?? 0) / 1024;
}

/** The recent peak of the memory in use, in percent; undefined before the first sample. */
export async function readMemoryPeak(): Promise<number | undefined> {
  const text = await readFileIfExists(paths.memoryPeak);
  return text === undefined ? undefined : Number(text);
}
