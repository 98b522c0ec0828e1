/** Retries failed SSH connections. */

import { setTimeout as sleep } from "node:timers/promises";

import { messageOf } from "../shared/errors.ts";

/** First delay, growth and longest delay of the real provider's retries, milliseconds. None of it can be configured there either. */
const delays = { first: 100, factor: 1.5, longest: 5000 } as const;

const defaultLimit = 10;

/** How to dial again. */
export interface Retry {
  /** Begins every line about a failed attempt, for instance `Dial proxy`. */
  readonly what: string;
  /** Number of failed attempts before the last one counts; -1 for no limit. */
  readonly limit: number | undefined;
  readonly signal: AbortSignal;
  readonly report: (line: string) => void;
}

/** Retries until it works or the limit is exceeded. Every kind of failure is retried, a wrong key too. */
export async function withRetry<T>(retry: Retry, attempt: () => Promise<T>): Promise<T> {
  const limit = retry.limit ?? defaultLimit;
  let delay: number = delays.first;
  for (let failed = 1; ; failed += 1) {
    try {
      return await attempt();
    } catch (error) {
      if (limit > -1 && failed > limit) {
        throw new Error(`after ${failed - 1} failed attempts: ${messageOf(error)}`);
      }
    }
    retry.report(`${retry.what} ${failed}/${limit === -1 ? "inf" : limit} failed: retrying`);
    await sleep(delay, undefined, { signal: retry.signal });
    delay = Math.min(delay * delays.factor, delays.longest);
  }
}
