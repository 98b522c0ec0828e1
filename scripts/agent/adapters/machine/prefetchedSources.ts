/** Keeps sources on the root disk while a member has no volume yet. */

import { existsSync } from "node:fs";
import { mkdir, rm, statfs } from "node:fs/promises";
import { join } from "node:path";

import type { ListedObject } from "../aws/listing.ts";
import type { Bucket } from "../aws/s3.ts";
import { paths } from "../os/paths.ts";
import { runRecoveryStep } from "./recoveryStep.ts";

/** Stays free for the logs and the system's updates. */
const reservedRootBytes = 2 ** 30;

/** This process's downloads by hash, so that a restore waits for one instead of repeating it. */
const downloads = new Map<string, Promise<void>>();

/** Throws if the source does not fit, or does not have this hash. */
export async function prefetchSource(
  bucket: Bucket,
  { key, bytes }: ListedObject,
  sha256: string,
): Promise<void> {
  await mkdir(paths.prefetched, { recursive: true, mode: 0o700 });
  const { bavail, bsize } = await statfs(paths.prefetched);
  if (bavail * bsize < bytes + reservedRootBytes) {
    throw new Error(`its ${bytes} bytes would leave less than 1 GiB free on the root disk`);
  }
  const download = runRecoveryStep("prefetching the data", (onProgress) =>
    bucket.download(key, sha256, join(paths.prefetched, sha256), bytes, onProgress),
  );
  downloads.set(sha256, download);
  await download;
}

/** The file with this hash; undefined if it was not prefetched. */
export async function findPrefetchedSource(sha256: string): Promise<string | undefined> {
  const file = join(paths.prefetched, sha256);
  if (!existsSync(file)) await Promise.allSettled([downloads.get(sha256)]);
  return existsSync(file) ? file : undefined;
}

export async function removePrefetchedSources(): Promise<void> {
  await rm(paths.prefetched, { recursive: true, force: true });
}
