/** Reads the start of a local archive, without unpacking the rest. */

import { closeSync, openSync, readSync } from "node:fs";
import { constants, gunzipSync } from "node:zlib";

/** Enough for the first tar header, also behind a few extended ones. */
const archiveStartBytes = 4096;

/**
 * The first bytes of a tar or tar.gz file, uncompressed, as text. Empty if the file cannot be read;
 * the check of its hash reports that.
 */
export function readArchiveStart(path: string): string {
  try {
    const bytes = Buffer.alloc(archiveStartBytes);
    const file = openSync(path, "r");
    let start: Buffer;
    try {
      start = bytes.subarray(0, readSync(file, bytes));
    } finally {
      closeSync(file);
    }
    const isGzip = start[0] === 0x1f && start[1] === 0x8b;
    const tar = isGzip ? gunzipSync(start, { finishFlush: constants.Z_SYNC_FLUSH }) : start;
    return tar.toString("latin1", 0, archiveStartBytes);
  } catch {
    return "";
  }
}
