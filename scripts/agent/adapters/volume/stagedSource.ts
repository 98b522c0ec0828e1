/** Keeps the next generation's source, and its test restore, until this member restores it. */

import { existsSync } from "node:fs";
import { mkdir, readFile, realpath, rename, rm, stat, utimes, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { toCanonicalJson } from "../../../../components/contract/util/canonicalJson.ts";
import type { SnapshotRestoreOptions } from "../etcd/snapshot.ts";
import { readRestoreRequest } from "../machine/restoreRequest.ts";
import { hashFile, readFileIfExists } from "../os/files.ts";
import { paths } from "../os/paths.ts";

/** Whose data directory a restore makes, and of which generation. */
export type RestoreTarget = Omit<SnapshotRestoreOptions, "file" | "dataDirectory" | "etcdFolder">;

/**
 * The file in a test restore that says what it was made from. An operator's `restore` stages the
 * folder in one process, and the main loop takes it in another.
 */
const originFileName = "etcd-cluster.origin";

/** How long a source that was prepared here waits for the record to name it. */
const stagedSourceLifetimeMs = 600_000;

/** Keeps a source that this member has prepared, so that it need not download it. */
export async function stageSource(file: string): Promise<void> {
  await mkdir(paths.upkeep, { recursive: true, mode: 0o700 });
  await utimes(file, new Date(), new Date());
  await rename(file, paths.staged);
}

/** Frees the space of a staged source, unless an operator's restore may be about to use it. */
export async function removeUnclaimedSource(): Promise<void> {
  if ((await readRestoreRequest()) === undefined) await removeStagedSource();
}

/**
 * Moves a source snapshot that was downloaded in advance to `file`. Returns whether one with this
 * hash existed.
 */
export async function takeStagedSource(sha256: string, file: string): Promise<boolean> {
  if (!existsSync(paths.staged)) return false;
  await rename(paths.staged, file);
  if ((await hashFile(file)) === sha256) return true;
  await rm(file);
  return false;
}

const discardedFolder = `${paths.stagedData}.discarded`;

/** What `Bucket.download` leaves of a source if its process dies. */
const partialDownload = `${paths.staged}.new`;

export async function removeStagedSource(): Promise<void> {
  // Another process may take the folder meanwhile, so it must get all of it or nothing.
  await rm(discardedFolder, { recursive: true, force: true });
  await rename(paths.stagedData, discardedFolder).catch(() => undefined);
  await rm(discardedFolder, { recursive: true, force: true });
  await rm(paths.staged, { force: true });
  await rm(partialDownload, { force: true });
}

export async function removeExpiredSource(): Promise<void> {
  const staged = await stat(paths.staged)
    .catch(() => stat(partialDownload))
    .catch(() => undefined);
  const isOld = staged && Math.abs(Date.now() - staged.mtimeMs) > stagedSourceLifetimeMs;
  if (isOld === true || existsSync(discardedFolder)) await removeUnclaimedSource();
}

/** Includes the boot's id, because the folder is not synced, and a power loss may have torn it. */
async function describeOrigin(sha256: string, target: RestoreTarget): Promise<string> {
  const bootId = await readFile("/proc/sys/kernel/random/boot_id", "utf8");
  return toCanonicalJson([sha256, target, await realpath(paths.etcdFolder), bootId]);
}

/** Keeps the test restore of the staged source. */
export async function stageRestoredData(
  folder: string,
  sha256: string,
  target: RestoreTarget,
): Promise<void> {
  await writeFile(join(folder, originFileName), await describeOrigin(sha256, target));
  await rename(folder, paths.stagedData);
}

/** Moves the test restore to `folder`, if restoring this source again would give the same. */
export async function takeRestoredData(
  folder: string,
  sha256: string,
  target: RestoreTarget,
): Promise<boolean> {
  if (!existsSync(paths.stagedData)) return false;
  // Move the folder before reading its origin, so that no other process can exchange it in between.
  await rename(paths.stagedData, folder);
  const origin = join(folder, originFileName);
  if ((await readFileIfExists(origin)) !== (await describeOrigin(sha256, target))) {
    await rm(folder, { recursive: true });
    return false;
  }
  await rm(origin);
  await removeStagedSource();
  return true;
}
