/** Time limits for work that grows with the data. */

/** The highest `backendQuotaGiB`, for callers that cannot know the size of the data. */
export const maxQuotaBytes: number = 8 * 2 ** 30;

/**
 * An uncached database is read in pages of 4 KiB, one at a time. gp3 then gives 1,000 to 1,400 reads
 * a second, whatever its IOPS, so a GiB takes up to 262 s.
 */
const passSecondsPerGiB = 270;

/** Adds the time for `passes` passes over the data, on the slowest volume, to a time limit. */
export function scaleTimeoutSeconds(baseSeconds: number, bytes: number, passes: number): number {
  return baseSeconds + Math.floor((passes * passSecondsPerGiB * bytes) / 2 ** 30);
}
