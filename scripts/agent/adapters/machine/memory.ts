/** Reads how much memory this machine has. */

import { existsSync } from "node:fs";
import { totalmem } from "node:os";

import type { MemberConfig } from "../../../../components/contract/memberConfig.ts";
import { estimateInstanceMemoryMiB } from "../../../../components/contract/memory.ts";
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
