/** Checks snapshot files: a database, followed by the SHA-256 that etcd sends with it. */

import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { open } from "node:fs/promises";

/** Length of the SHA-256 that etcd appends to a snapshot. */
export const snapshotHashBytes = 32;

/**
 * Hash of a snapshot file; throws when the SHA-256 at its end does not match. Reads the file once,
 * in small pieces.
 */
export async function verifySnapshotHash(file: string): Promise<string> {
  const content = createHash("sha256");
  const whole = createHash("sha256");
  // The last bytes read so far, which may be the SHA-256 at the end.
  let tail = Buffer.alloc(0);
  for await (const chunk of createReadStream(file, { highWaterMark: 2 ** 18 })) {
    const bytes = chunk as Buffer;
    whole.update(bytes);
    if (bytes.length >= snapshotHashBytes) {
      content.update(tail).update(bytes.subarray(0, -snapshotHashBytes));
      tail = Buffer.from(bytes.subarray(-snapshotHashBytes));
    } else {
      const joined = Buffer.concat([tail, bytes]);
      const end = Math.max(0, joined.length - snapshotHashBytes);
      content.update(joined.subarray(0, end));
      tail = Buffer.from(joined.subarray(end));
    }
  }
  if (tail.length < snapshotHashBytes || !content.digest().equals(tail)) {
    throw new Error("the snapshot does not have the hash that etcd sent with it");
  }
  return whole.digest("hex");
}

/**
 * Appends the database's SHA-256, as in a snapshot that etcd sends. Returns the hash of the whole
 * file.
 */
export async function appendSnapshotHash(database: string): Promise<string> {
  const content = createHash("sha256");
  for await (const chunk of createReadStream(database, { highWaterMark: 2 ** 20 })) {
    content.update(chunk as Buffer);
  }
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
