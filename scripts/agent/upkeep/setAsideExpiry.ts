/** Deletes the set-aside folders that have expired. */

import { mkdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";

import { withEtcdClient } from "../adapters/etcd/client.ts";
import { recordEvent } from "../adapters/machine/eventSpool.ts";
import { withFailpoints } from "../adapters/os/failpoint.ts";
import { syncFolder } from "../adapters/os/files.ts";
import { withLock } from "../adapters/os/lock.ts";
import { logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { readVolumeMarker } from "../adapters/volume/filesystem.ts";
import { inspectSetAsideFolders } from "../adapters/volume/setAsideFolders.ts";
import { hasCorruptAlarm } from "../decisions/consistency/alarms.ts";
import { selectExpiredFolders } from "../decisions/recovery/setAsideExpiry.ts";
import { findProvenBackup } from "../decisions/upkeep/upkeepPlan.ts";
import type { UpkeepObservation } from "./observe.ts";
import type { UpkeepState } from "./upkeepState.ts";

const etcdCallTimeoutMs = 3000;

/** A folder is moved here first, because a roll call would attest one that is half deleted. */
const discardedFolder = join(paths.scratch, "expired");

export async function deleteExpiredFolders(
  view: UpkeepObservation,
  state: UpkeepState,
): Promise<void> {
  await rm(discardedFolder, { recursive: true, force: true });
  const generation = findProvenBackup(view, state)?.rank.generation;
  const folders = await inspectSetAsideFolders();
  for (const folder of selectExpiredFolders(folders, generation, state.keepDays, view.now)) {
    // The observation may be as old as a drill is long, and under this lock no roll call begins here.
    await withLock(async () => {
      await assertStillServing(view);
      await mkdir(paths.scratch, { recursive: true, mode: 0o700 });
      await withFailpoints("expire:rename", async () => {
        await rename(join(paths.mount, folder), discardedFolder);
        await syncFolder(paths.mount);
      });
    });
    const text = `deleted ${folder}, the data from before a restore`;
    logLine(text);
    recordEvent("volume", text);
    await rm(discardedFolder, { recursive: true, force: true });
  }
}

async function assertStillServing({ config, marker }: UpkeepObservation): Promise<void> {
  const status = await withEtcdClient(config.address, etcdCallTimeoutMs, async (etcd) => {
    await etcd.memberList();
    return etcd.status();
  });
  if (hasCorruptAlarm(status)) throw new Error("old data is kept while CORRUPT is raised");
  if ((await readVolumeMarker())?.generation !== marker?.generation) {
    throw new Error("old data is kept until a backup of the new generation is proven");
  }
}
