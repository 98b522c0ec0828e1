/**
 * Reads the database into the page cache. etcd turns read-ahead off, so a scan of an uncached
 * database takes one I/O for each 4 KiB: 260 s for a GiB on gp3, against 8 s for a sequential read.
 */

import { open } from "node:fs/promises";

import { paths } from "../os/paths.ts";

/**
 * Up to this size, gp3 delivers an uncached database page by page within five seconds. It is above
 * the 16 MiB that the file of an empty database has.
 */
export const smallDatabaseBytes = 20 * 2 ** 20;

const rusageBlockBytes = 512;

/**
 * Reads this machine's database sequentially, and returns whether it was cached already. For another
 * member, use `requestPreload`.
 */
export async function preloadDatabase(): Promise<boolean> {
  const blocksBefore = process.resourceUsage().fsRead;
  const buffer = Buffer.allocUnsafe(2 ** 20);
  const file = await open(paths.database);
  try {
    while ((await file.read(buffer)).bytesRead > 0);
  } finally {
    await file.close();
  }
  return (process.resourceUsage().fsRead - blocksBefore) * rusageBlockBytes <= smallDatabaseBytes;
}

/** Returns false if the database does not stay in the cache: even a second read needs the disk. */
export async function ensureDatabaseCached(): Promise<boolean> {
  return (await preloadDatabase()) || preloadDatabase();
}
