/**
 * Erases the free pages of a database that is to become a generation's source. It may be the only
 * copy of the data, so it is not changed: a copy of it is erased, and etcdutl hashes both.
 */

import { copyFile, rm } from "node:fs/promises";

import { checkAndHashDatabase } from "../adapters/datadir/database.ts";
import { appendSnapshotHash, zeroFreePages } from "../adapters/datadir/snapshotFile.ts";
import { describeError } from "../adapters/os/log.ts";
import { awaitBothSettled } from "../adapters/os/settled.ts";

/**
 * Returns the erased copy as a snapshot file. Returns undefined if that cannot be made, or has other
 * keys than the database.
 *
 * @param original etcdutl's check of the database, which may still run
 */
export async function makeErasedSnapshot(
  database: string,
  original: Promise<{ readonly hash: string | undefined }>,
  { etcdFolder, log }: { readonly etcdFolder: string; readonly log: (line: string) => void },
): Promise<{ readonly file: string; readonly sha256: string } | undefined> {
  const file = `${database}.erased`;
  try {
    await copyFile(database, file);
    await zeroFreePages(file);
    const [{ damage, hash }, sha256] = await awaitBothSettled(
      checkAndHashDatabase(file, etcdFolder),
      appendSnapshotHash(file),
    );
    if (hash !== undefined && hash === (await original).hash) return { file, sha256 };
    throw new Error(damage ?? "that changes the hash of its keys");
  } catch (error) {
    log(`the source keeps its free pages, which cannot be erased: ${describeError(error)}`);
    await rm(file, { force: true });
    return undefined;
  }
}
