/** Temporary folders on the data volume, and the check for free space. */

import { existsSync } from "node:fs";
import { mkdir, rm, statfs } from "node:fs/promises";
import { join } from "node:path";

import { LockBusyError, withLock } from "../os/lock.ts";
import { paths } from "../os/paths.ts";
import { formatAndMountBlankVolume } from "./device.ts";
import { removeExpiredSource } from "./stagedSource.ts";

/**
 * Runs an action with an empty temporary folder on the data volume, which, unlike the root disk,
 * has space for several copies of the data. A blank volume is formatted first.
 */
export async function withScratchFolder<T>(
  volumeId: string,
  action: (folder: string) => Promise<T>,
): Promise<T> {
  await formatAndMountBlankVolume(volumeId);
  const folder = paths.scratch;
  await rm(folder, { recursive: true, force: true });
  await mkdir(folder, { recursive: true, mode: 0o700 });
  try {
    return await action(folder);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** Space reserved for the write-ahead log and etcd's other files. */
const reservedVolumeBytes = 512 * 2 ** 20;

/** Free space on the volume, and the size of what is copied there. */
export interface DiskSpaceEstimate {
  readonly freeBytes: number;
  readonly dbBytes: number;
  readonly quotaBytes: number;
  /** Number of additional copies of the database. */
  readonly copies: number;
  /** Size of a log that is applied to the copies, which grow by as much. */
  readonly logBytes?: number;
}

/**
 * Why there is no room for copies of the database; undefined when there is. etcd must always be
 * able to grow to its quota.
 */
export function checkFreeSpace(room: DiskSpaceEstimate): string | undefined {
  const { freeBytes, dbBytes, quotaBytes, copies, logBytes = 0 } = room;
  const needed =
    copies * (dbBytes + logBytes) + Math.max(0, quotaBytes - dbBytes) + reservedVolumeBytes;
  const mebibytes = (bytes: number): string => `${Math.ceil(bytes / 2 ** 20)} MiB`;
  const log = logBytes === 0 ? "" : ` with ${mebibytes(logBytes)} of log`;
  return freeBytes >= needed
    ? undefined
    : `the data volume has ${mebibytes(freeBytes)} free and needs ${mebibytes(needed)}: ${copies} x the database${log}, and room for it to grow`;
}

export async function assertFreeSpace(needed: Omit<DiskSpaceEstimate, "freeBytes">): Promise<void> {
  const { bavail, bsize } = await statfs(paths.mount);
  const problem = checkFreeSpace({ ...needed, freeBytes: bavail * bsize });
  if (problem !== undefined) {
    throw new Error(problem);
  }
}

/**
 * The tasks that get a folder of their own on the data volume, and the lock that each holds
 * meanwhile.
 */
const workFolderLocks = {
  backup: paths.backupLock,
  compaction: paths.compactionLock,
  drill: paths.upkeepLock,
  "early-source": paths.earlySourceLock,
  history: paths.historyLock,
  usage: paths.usageLock,
};

type WorkFolderTask = keyof typeof workFolderLocks;

/**
 * Removes the folders of tasks that were killed, which would otherwise take room until the same
 * task runs again.
 */
export async function removeAbandonedWorkFolders(): Promise<void> {
  await removeExpiredSource();
  for (const name of Object.keys(workFolderLocks) as WorkFolderTask[]) {
    if (!existsSync(join(paths.upkeep, name))) continue;
    try {
      await withLock(() => removeWorkFolder(name), 0, workFolderLocks[name]);
    } catch (error) {
      if (!(error instanceof LockBusyError)) throw error;
    }
  }
}

/** Removes a task's work folder, such as the leftover of an interrupted run. */
export async function removeWorkFolder(name: WorkFolderTask): Promise<void> {
  await rm(join(paths.upkeep, name), { recursive: true, force: true });
}

/**
 * Runs a task with an empty work folder. Leftovers of an earlier run are removed first, and the
 * folder afterwards.
 */
export async function withWorkFolder<T>(
  name: WorkFolderTask,
  action: (folder: string) => Promise<T>,
): Promise<T> {
  const folder = join(paths.upkeep, name);
  await removeWorkFolder(name);
  await mkdir(folder, { recursive: true, mode: 0o700 });
  try {
    return await action(folder);
  } finally {
    await removeWorkFolder(name);
  }
}
