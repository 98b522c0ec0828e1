/** Detects a full root disk, on which the agent keeps settings, revocations and events. */

import { statfs } from "node:fs/promises";

import { paths } from "./paths.ts";

/** Logs come and go, so a full disk seldom has exactly nothing free. */
const minFreeBytes = 32 * 2 ** 20;

export const fullRootDiskMessage =
  "its root disk is full, so it stores no new settings or revocations: `etcd-cluster runbook the-root-disk-is-full`";

/** Counts the blocks reserved for root as free, because the agent is root. */
export async function isRootDiskFull(): Promise<boolean> {
  const disk = await statfs(paths.configs).catch(() => undefined);
  return disk !== undefined && disk.bfree * disk.bsize < minFreeBytes;
}
