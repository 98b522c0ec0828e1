/** Decides which sample of the memory in use is reported. */

export interface MemorySample {
  readonly percent: number;
  readonly atMs: number;
}

/** The interval of the metrics, so that they miss no peak. */
const peakLifetimeMs = 60_000;

/** An etcd that was killed for lack of memory uses none, so a peak lasts until etcd is up again. */
export function chooseMemoryPeak(
  peak: MemorySample,
  sample: MemorySample,
  isEtcdUp: boolean,
): MemorySample {
  const hasExpired = isEtcdUp && sample.atMs - peak.atMs > peakLifetimeMs;
  return hasExpired || sample.percent >= peak.percent ? sample : peak;
}
