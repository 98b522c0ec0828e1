/** Checks and completes snapshot files: a database, followed by the SHA-256 that etcd sends with it. */

import { createReadStream } from "node:fs";
import { open, stat, truncate } from "node:fs/promises";
import { buffer } from "node:stream/consumers";

import { startFileHash } from "../os/files.ts";
import { BboltReader } from "./bbolt.ts";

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

/**
 * Overwrites a snapshot's free pages with zeros, and returns the new hash of the whole file. They
 * hold deleted values, which would otherwise be in every later backup of a file that is never
 * defragmented. Throws MalformedDatabase before it changes anything.
 */
export async function eraseFreePages(snapshot: string): Promise<string> {
  await zeroFreePages(snapshot);
  await truncate(snapshot, (await stat(snapshot)).size - snapshotHashBytes);
  return appendSnapshotHash(snapshot);
}

/** Like `eraseFreePages`, but leaves the end of the file as it is. */
export async function zeroFreePages(database: string): Promise<void> {
  const ranges = await BboltReader.with(database, (bolt) => bolt.listFreeRanges());
  const zeros = Buffer.alloc(2 ** 20);
  const file = await open(database, "r+");
  try {
    for (const { start, end } of ranges) {
      for (let at = start; at < end;) {
        at += (await file.write(zeros, 0, Math.min(zeros.length, end - at), at)).bytesWritten;
      }
    }
  } finally {
    await file.close();
  }
}
