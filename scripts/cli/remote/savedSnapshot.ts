/** Checks the download of `etcdctl snapshot save`. */

import { createHash } from "node:crypto";
import { open } from "node:fs/promises";
import { pipeline } from "node:stream/promises";

/** Length of the SHA-256 that etcd appends to a snapshot. */
const snapshotHashBytes = 32;

/** Syncs the download that is to become `file`, and throws if its hash is wrong. */
export async function verifySavedSnapshot(partial: string, file: string): Promise<void> {
  const download = await open(partial, "r+");
  try {
    await download.sync();
    const { size } = await download.stat();
    const [hash, sent] = [createHash("sha256"), Buffer.alloc(snapshotHashBytes)];
    const length = size - snapshotHashBytes;
    if (length > 0) {
      await download.read({ buffer: sent, position: length });
      await pipeline(download.createReadStream({ start: 0, end: length - 1 }), hash);
    }
    if (!hash.digest().equals(sent)) {
      throw new Error(
        `the download of ${size} bytes does not match the hash at its end, so ${file} was not written: run the same command again`,
      );
    }
  } finally {
    await download.close();
  }
}
