/** Time limits for work that grows with the data. */

/** The highest `backendQuotaGiB`, for callers that cannot know the size of the data. */
export const maxQuotaBytes: number = 8 * 2 ** 30;

/**
 * An uncached database is read in pages of 4 KiB, one at a time. gp3 then gives 1,000 to 1,400 reads
 * a second, whatever its IOPS, so a GiB takes up to 262 s.
 */
const passSecondsPerGiB = 270;

/**
 * How often etcd's programs read a database. Each time they open it, they make three passes to find
 * its free pages. If the file does not stay in the page cache, every pass goes to the disk.
 */
export const etcdDataPasses = {
  /** `etcdutl snapshot status`. */
  check: 7,
  /** `etcdutl snapshot restore` opens the database four times, and reads all keys once. */
  restore: 13,
  /** etcd makes a little over four passes to load its data, and one to hash the keys. */
  start: 6,
} as const;

/** In a new generation, a member downloads the source, restores it and starts etcd. */
export const memberRestorePasses: number = 1 + etcdDataPasses.restore + etcdDataPasses.start;

/** Adds the time for `passes` passes over the data, on the slowest volume, to a time limit. */
export function scaleTimeoutSeconds(baseSeconds: number, bytes: number, passes: number): number {
  return baseSeconds + Math.floor((passes * passSecondsPerGiB * bytes) / 2 ** 30);
}

/**
 * Adds the time of etcd's start to a wait that delays a recovery, and so must not be generous. A
 * database of up to half the memory is cached after the first pass.
 */
export function scaleStartWaitSeconds(
  baseSeconds: number,
  bytes: number,
  machineMiB: number,
): number {
  const staysCached = bytes / 2 ** 20 <= machineMiB / 2;
  return scaleTimeoutSeconds(baseSeconds, bytes, staysCached ? 1 : etcdDataPasses.start);
}
