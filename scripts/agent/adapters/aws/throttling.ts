/** Retries requests while S3 is busy. */

import { setTimeout as sleep } from "node:timers/promises";

/** Milliseconds for which a request is repeated by default, and between two attempts. */
const retryMs = 30_000;
const againMs = 250;

/**
 * Repeats a request while S3 answers that it cannot serve it now (503 or 500). That may last for seconds, and the SDK gives up after one.
 * For work that consists of many requests, each of which would otherwise make all of it start again. Any other error is thrown at once.
 */
export async function retryWhileThrottled<T>(
  ask: () => Promise<T>,
  milliseconds = retryMs,
): Promise<T> {
  const end = performance.now() + milliseconds;
  for (;;) {
    try {
      return await ask();
    } catch (error) {
      if ((httpStatus(error) ?? 0) < 500 || performance.now() > end) throw error;
      await sleep(againMs);
    }
  }
}

/** HTTP status of a failed call, if there was an answer. */
export function httpStatus(error: unknown): number | undefined {
  if (error instanceof Error && "$metadata" in error) {
    const { $metadata } = error as { $metadata?: { httpStatusCode?: number } };
    return $metadata?.httpStatusCode;
  }
  return undefined;
}
