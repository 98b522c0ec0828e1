/** Time limits for work that grows with the data. */

/** The highest `backendQuotaGiB`, for callers that cannot know the size of the data. */
export const maxQuotaBytes: number = 8 * 2 ** 30;

/** An uncached database is read in pages of 4 KiB: at gp3's 3,000 IOPS, a GiB takes 87 s. */
const passSecondsPerGiB = 100;

/** Adds the time for `passes` passes over the data, on the slowest volume, to a time limit. */
export function scaleTimeoutSeconds(baseSeconds: number, bytes: number, passes: number): number {
  return baseSeconds + Math.floor((passes * passSecondsPerGiB * bytes) / 2 ** 30);
}
