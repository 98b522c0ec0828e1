/** Calculations for the tests of the agent's cost. */

/** How far a share of etcd's throughput may lie below the baseline's: each has 0.02 of noise. */
export const maxThroughputLoss = 0.04;

/** The middle one; the mean of both when there are two. */
export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  const [low, high] = [(sorted.length - 1) >> 1, sorted.length >> 1].map((at) => sorted[at]);
  if (low === undefined || high === undefined) throw new Error("the median of nothing");
  return (low + high) / 2;
}

/** The result of etcd's benchmark program. Failed requests make it worthless. */
export function requestsPerSecond(report: string): number {
  const rate = Number(/^\s*Requests\/sec:\s+([0-9.]+)$/m.exec(report)?.[1]);
  if (!(rate > 0) || /^Error distribution:$/m.test(report)) {
    throw new Error(`no rate that counts in the benchmark's report:\n${report}`);
  }
  return rate;
}

/** The 99th percentile latency in milliseconds, from the same report. */
export function p99(report: string): number {
  const seconds = Number(/^\s*99% in ([0-9.]+) secs\.?$/m.exec(report)?.[1]);
  if (!(seconds > 0)) throw new Error(`no latency in the benchmark's report:\n${report}`);
  return 1000 * seconds;
}

/** Requests a second of one pair of runs, and which of the two came first. */
export interface Pair {
  readonly first: "bare" | "with agent";
  readonly bare: number;
  readonly withAgent: number;
}

/** The result of all pairs. */
export interface Throughput {
  readonly pairs: number;
  /** Medians over all runs of a kind. */
  readonly bare: number;
  readonly withAgent: number;
  /** Ratio of the medians. */
  readonly ratio: number;
  /** Median of each pair's own ratio, which slow changes on the host do not affect. */
  readonly pairedRatio: number;
}

/** Sums up. */
export function throughputOf(pairs: readonly Pair[]): Throughput {
  const bare = median(pairs.map((pair) => pair.bare));
  const withAgent = median(pairs.map((pair) => pair.withAgent));
  return {
    pairs: pairs.length,
    bare,
    withAgent,
    ratio: withAgent / bare,
    pairedRatio: median(pairs.map((pair) => pair.withAgent / pair.bare)),
  };
}

/** The order within each pair. It alternates, so that drift over time favours neither kind. */
export function orders(pairs: number): Pair["first"][] {
  return Array.from({ length: pairs }, (_, at) => (at % 2 === 0 ? "bare" : "with agent"));
}
