/** Checks snapshot files: a database, followed by the SHA-256 that etcd sends with it. */

import { createReadStream } from "node:fs";
import { open, stat } from "node:fs/promises";
import { buffer } from "node:stream/consumers";

import { startFileHash } from "../os/files.ts";

/** Length of the SHA-256 that etcd appends to a snapshot. */
export const snapshotHashBytes = 32;

/**
 * Hash of a snapshot file; throws when the SHA-256 at its end does not match. Reads the file once,
 * in small pieces.
 */
export async function verifySnapshotHash(file: string): Promise<string> {
  const start = Math.max(0, (await stat(file)).size - snapshotHashBytes);
  const hash = await startFileHash(file, start);
  const tail = await buffer(createReadStream(file, { start }));
  if (!hash.copy().digest().equals(tail)) {
    throw new Error("the snapshot does not have the hash that etcd sent with it");
  }
  return hash.update(tail).digest("hex");
}

/**
 * Appends the database's SHA-256, as in a snapshot that etcd sends. Returns the hash of the whole
 * file.
 */
export async function appendSnapshotHash(database: string): Promise<string> {
  const content = await startFileHash(database);
  const whole = content.copy();
  const digest = content.digest();
  const file = await open(database, "a");
  try {
    await file.writeFile(digest);
    await file.sync();
  } finally {
    await file.close();
  }
  return whole.update(digest).digest("hex");
}
