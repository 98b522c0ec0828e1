/** Measures how long AWS takes. */

import { setTimeout as sleep } from "node:timers/promises";

/** Seconds since a start. */
export function stopwatch(): () => number {
  const started = performance.now();
  return () => (performance.now() - started) / 1000;
}

/** Repeats a query until it has an answer; fails after a time, naming what it waited for. */
export async function until<T>(
  what: string,
  limitSeconds: number,
  signal: AbortSignal,
  ask: () => Promise<T | undefined>,
): Promise<T> {
  const past = stopwatch();
  for (;;) {
    signal.throwIfAborted();
    const answer = await ask();
    if (answer !== undefined) return answer;
    if (past() > limitSeconds) throw new Error(`${what}: not after ${limitSeconds} s`);
    await sleep(500, undefined, { signal });
  }
}

/**
 * The same, for queries to AWS. Returns the seconds from the start of `past` to the start of the successful query, because the round trip should not
 * count.
 */
export async function secondsUntil(
  past: () => number,
  ...[what, limitSeconds, signal, ask]: Parameters<typeof until>
): Promise<number> {
  let asked = 0;
  await until(what, limitSeconds, signal, () => {
    asked = past();
    return ask();
  });
  return asked;
}
