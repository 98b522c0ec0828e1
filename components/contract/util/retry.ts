/** The retry loop of the component, the agent and the commands. */

import { setTimeout as sleep } from "node:timers/promises";

/** An error that retrying will not fix. */
export class NonRetryableError extends Error {}

/** A time limit, which never cuts an attempt short, or the pause before each further attempt. */
type RetryLimit =
  | { readonly timeoutSeconds: number; readonly pauseMs?: number }
  | { readonly pausesMs: readonly number[] };

interface RetryConditions<T> {
  /** Which errors are retried; by default none. */
  readonly isTransient: (error: unknown) => boolean;
  /** Which results are retried; by default none. At the limit, the last one is returned. */
  readonly isPending: (result: T) => boolean;
}

/** A policy has to say what it retries: errors, results, or both. */
export type RetryPolicy<T = unknown> = RetryLimit &
  Partial<RetryConditions<T>> &
  (Pick<RetryConditions<T>, "isTransient"> | Pick<RetryConditions<T>, "isPending">) & {
    readonly onRetry?: (error: unknown) => void;
    readonly signal?: AbortSignal;
  };

/** Kept beside the thrown error, because callers branch on that error's class and fields. */
const firstErrorByLast = new WeakMap<object, unknown>();

/** Repeats an attempt. Uses the monotonic clock, because a machine's clock may jump during boot. */
export async function withRetries<T>(
  policy: RetryPolicy<NoInfer<T>>,
  attempt: (retries: number) => Promise<T>,
): Promise<T> {
  const started = performance.now();
  const isOver = (retries: number): boolean =>
    "pausesMs" in policy
      ? retries === policy.pausesMs.length
      : performance.now() - started >= policy.timeoutSeconds * 1000;
  let first: unknown;
  for (let retries = 0; ; retries += 1) {
    try {
      const result = await attempt(retries);
      if (policy.isPending?.(result) !== true || isOver(retries)) return result;
    } catch (error) {
      if (policy.isTransient?.(error) !== true || error instanceof NonRetryableError) throw error;
      if (isOver(retries)) {
        if (first !== undefined) firstErrorByLast.set(Object(error) as object, first);
        throw error;
      }
      first ??= error;
      policy.onRetry?.(error);
    }
    const pauseMs = "pausesMs" in policy ? policy.pausesMs[retries] : policy.pauseMs;
    await sleep(pauseMs ?? 500, undefined, { signal: policy.signal });
  }
}

/** Whether an error is anything but a bug. `fetch` reports a network error as a TypeError's cause. */
export function isOperationalError(error: unknown): boolean {
  if (error instanceof TypeError) return error.cause !== undefined;
  return !(error instanceof ReferenceError || error instanceof RangeError);
}

export const wasRetried = (error: unknown): boolean => firstErrorByLast.has(error as object);

/** Describes an error and, if retries gave up on it, the first error too. */
export function describeFailures(error: unknown, describe: (error: unknown) => string): string {
  const last = describe(error);
  const first = describe(firstErrorByLast.get(error as object) ?? error);
  return first === last ? last : `${last} (first failure: ${first})`;
}
