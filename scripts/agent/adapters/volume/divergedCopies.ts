/** Finds the copies of the data on the volume whose keys differed from a majority's. */

import { readdir, stat } from "node:fs/promises";
import { basename, join } from "node:path";

import { paths } from "../os/paths.ts";
import { listSetAsideFolders, readVolumeMarker } from "./filesystem.ts";

/** A copy that may hold acknowledged writes which the cluster lacks. */
export interface DivergedCopy {
  /** `data` until it is set aside. */
  readonly folder: string;
  /** When it was found to differ, in milliseconds since 1970. */
  readonly at: number;
  readonly generation: number;
  readonly volumeId: string;
}

/** Lists the diverged copies, oldest first; none while the volume is unmounted or unreadable. */
export async function listDivergedCopies(): Promise<DivergedCopy[]> {
  const names = await readdir(paths.mount).catch(() => []);
  const folders = [...listSetAsideFolders(names).map(({ folder }) => folder), basename(paths.data)];
  const copies = await Promise.all(folders.map(inspectFolder));
  return copies.filter((copy) => copy !== undefined).sort((a, b) => a.at - b.at);
}

async function inspectFolder(folder: string): Promise<DivergedCopy | undefined> {
  const place = join(paths.mount, folder);
  try {
    const { mtimeMs } = await stat(join(place, basename(paths.wrongKeys)));
    const marker = await readVolumeMarker(place);
    if (marker === undefined) return undefined;
    const { generation, volumeId } = marker;
    return { folder, at: Math.floor(mtimeMs), generation, volumeId };
  } catch {
    return undefined;
  }
}
