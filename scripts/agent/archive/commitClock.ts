/**
 * Remembers when entries were committed. The log has no times of its own, and an upload that is
 * behind would otherwise date its entries by the time of the upload.
 */

const sampleIntervalMs = 1000;

/** An hour of steady writes. Older entries get the oldest sample's time, which is still a bound. */
const maxSamples = 3600;

export class CommitClock {
  readonly #samples: { readonly index: bigint; readonly at: number }[] = [];

  /** Notes that the log is committed up to an entry by now. */
  recordIndex(index: bigint, now: number = Date.now()): void {
    const last = this.#samples.at(-1);
    if (last && (index <= last.index || Math.abs(now - last.at) < sampleIntervalMs)) return;
    if (this.#samples.push({ index, at: now }) > maxSamples) this.#samples.shift();
  }

  /** The earliest time at which a committed entry was known to be so, in ms since 1970. */
  findCommitTime(index: bigint, now: number = Date.now()): number {
    return Math.min(now, this.#samples.find((sample) => sample.index >= index)?.at ?? now);
  }
}
