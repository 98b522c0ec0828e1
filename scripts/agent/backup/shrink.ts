/**
 * Rewrites a snapshot without its free pages. etcd's file keeps its size after a compaction, and a
 * backup of it would take as long as one of all the deleted data.
 */

import { rename, rm } from "node:fs/promises";

import { BboltReader } from "../adapters/datadir/bbolt.ts";
import { openBuckets, writeBboltDatabase } from "../adapters/datadir/bboltWriter.ts";
import { checkAndHashDatabase } from "../adapters/datadir/database.ts";
import { appendSnapshotHash } from "../adapters/datadir/snapshotFile.ts";
import { readFileSize } from "../adapters/os/files.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { assertFreeSpace } from "../adapters/volume/scratch.ts";

/** Less than this is uploaded sooner than the file is rewritten and checked. */
const minFreeBytes = 32 * 2 ** 20;

interface ShrinkOptions {
  readonly inUseBytes: number;
  readonly quotaBytes: number;
  readonly etcdFolder: string;
  /** The time limit of each check, in passes over the file. */
  readonly checkPasses: number;
}

/**
 * Replaces a snapshot that is mostly free pages, if etcdutl finds it intact, and the same keys and
 * values in the copy. Otherwise the file stays as it is, for the backup's own checks to judge.
 */
export async function shrinkSnapshot(
  file: string,
  { inUseBytes, quotaBytes, etcdFolder, checkPasses }: ShrinkOptions,
): Promise<void> {
  if ((await readFileSize(file)) - inUseBytes < Math.max(inUseBytes, minFreeBytes)) return;
  const copy = `${file}.shrunk`;
  const hashContent = async (database: string): Promise<string> => {
    const { hash, damage } = await checkAndHashDatabase(database, etcdFolder, checkPasses);
    if (hash === undefined) throw new Error(damage ?? `etcdutl gives no hash of ${database}`);
    return hash;
  };
  try {
    await assertFreeSpace({ dbBytes: inUseBytes, quotaBytes, copies: 1 });
    const expected = await hashContent(file);
    await BboltReader.with(file, async (bolt) => writeBboltDatabase(copy, await openBuckets(bolt)));
    await appendSnapshotHash(copy);
    if ((await hashContent(copy)) !== expected) throw new Error("that changes its hash");
    await rename(copy, file);
  } catch (error) {
    logLine(`the backup keeps its size, because it cannot be rewritten: ${describeError(error)}`);
    await rm(copy, { force: true });
  }
}
