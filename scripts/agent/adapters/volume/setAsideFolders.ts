/** Reads what decides whether the volume's set-aside folders are kept. */

import { readdir } from "node:fs/promises";
import { basename, join } from "node:path";

import type { InspectedSetAsideFolder } from "../../cluster/volumeMarker.ts";
import { isErrno, readFileIfExists } from "../os/files.ts";
import { paths } from "../os/paths.ts";
import { listDivergedCopies } from "./divergedCopies.ts";
import { listSetAsideFolders } from "./filesystem.ts";

/** Lists none while the volume is unmounted. */
export async function inspectSetAsideFolders(): Promise<InspectedSetAsideFolder[]> {
  const names = await readdir(paths.mount).catch((error: unknown) => {
    if (isErrno(error, "ENOENT")) return [];
    throw error;
  });
  const diverged = (await listDivergedCopies()).map(({ folder }) => folder);
  return Promise.all(
    listSetAsideFolders(names).map(async ({ folder, generation }) => {
      const mark = await readFileIfExists(join(paths.mount, folder, basename(paths.expires)));
      const isMarked = mark?.trim() === folder;
      return { folder, generation, isMarked, isDiverged: diverged.includes(folder) };
    }),
  );
}
