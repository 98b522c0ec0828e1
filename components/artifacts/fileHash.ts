/** Hashes local files, and remembers the hashes for as long as the files are unchanged. */

import { mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join, resolve } from "node:path";

import { computeSha256Hex } from "../plan/machine/artifacts.ts";

/** A file that has just changed may change again without getting other timestamps. */
const minFileAgeMs = 2000;

/** A path in the cache that all stacks of the user share. */
export function getCachePath(...names: readonly string[]): string {
  return join(process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache"), "etcd-cluster", ...names);
}

/** The file's SHA-256. Every write changes a file's ctime, and no program can set that back. */
export function hashFile(file: string): string {
  const { dev, ino, size, mtimeMs, ctimeMs } = statSync(file);
  const stamp = `${[dev, ino, size, mtimeMs, ctimeMs].join()} `;
  const entry = getCachePath("hashes", computeSha256Hex(resolve(file)));
  try {
    const known = readFileSync(entry, "utf8");
    if (known.startsWith(stamp) && known.length === stamp.length + 64) return known.slice(-64);
  } catch {
    // The file has not been hashed before.
  }
  const isSettled = Date.now() - ctimeMs > minFileAgeMs;
  const sha256 = computeSha256Hex(readFileSync(file));
  try {
    mkdirSync(dirname(entry), { recursive: true });
    if (isSettled) writeFileSync(entry, stamp + sha256);
  } catch {
    // With a read-only home, every run hashes again.
  }
  return sha256;
}
