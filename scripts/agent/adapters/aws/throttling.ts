/** Retries requests while S3 is busy. */

import { wasRetried, withRetries } from "../../../../components/contract/retry.ts";

/**
 * Retries a request while S3 answers 503 or 500. That may last for seconds, and the SDK gives up
 * after one second. Use this for work of many requests, where one failure would restart all of it.
 * Other errors are thrown at once, as is one that an inner retry has given up on.
 */
export function retryWhileThrottled<T>(request: () => Promise<T>, timeoutSeconds = 30): Promise<T> {
  const isTransient = (error: unknown): boolean =>
    (getHttpStatus(error) ?? 0) >= 500 && !wasRetried(error);
  return withRetries({ timeoutSeconds, pauseMs: 250, isTransient }, request);
}

/** HTTP status of a failed call, if there was an answer. */
export function getHttpStatus(error: unknown): number | undefined {
  if (error instanceof Error && "$metadata" in error) {
    const { $metadata } = error as { $metadata?: { httpStatusCode?: number } };
    return $metadata?.httpStatusCode;
  }
  return undefined;
}
