/**
 * The marker of data that is not known to enforce the program's access control. It is on the
 * volume, to outlast the machine, and outside the data directory, which a restore replaces.
 */

import { rm } from "node:fs/promises";

import type { UnenforcedReason } from "../../cluster/volumeMarker.ts";
import { readFileIfExists, writeFileDurably } from "../os/files.ts";
import { paths } from "../os/paths.ts";

export async function readUnenforcedMarker(): Promise<UnenforcedReason | undefined> {
  const text = await readFileIfExists(paths.unenforced);
  if (text === undefined) return undefined;
  return text === JSON.stringify("wasOff") ? "wasOff" : "newData";
}

/** The volume must be mounted. */
export async function writeUnenforcedMarker(reason: UnenforcedReason): Promise<void> {
  await writeFileDurably(paths.unenforced, JSON.stringify(reason));
}

export async function removeUnenforcedMarker(): Promise<void> {
  await rm(paths.unenforced, { force: true });
}

/**
 * Marks the data of a new cluster, a restore or a rejoin. Its etcd has no connection yet that
 * earlier permissions could have allowed, so there is nothing for member/accessWatch.ts to compare
 * with.
 */
export async function markNewData(reason: UnenforcedReason): Promise<void> {
  await writeUnenforcedMarker(reason);
  await rm(paths.enforcedPermissions, { force: true });
}
