/** Retries requests while S3 is busy, or not ready for a new machine. */

import { z } from "zod";

import { wasRetried, withRetries } from "../../../../components/contract/util/retry.ts";
import { BadObjectError } from "./objectStore.ts";

const iamPropagationMs = 120_000;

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

/**
 * Retries reading what Pulumi puts in the bucket. A missing object may still arrive, and a denial
 * may end once IAM has propagated a new policy. Wrong content is final.
 */
export function retryWhileBooting<T>(timeoutSeconds: number, read: () => Promise<T>): Promise<T> {
  let deniedAt: number | undefined;
  const isTransient = (error: unknown): boolean => {
    if (error instanceof BadObjectError) return getHttpStatus(error.cause) === 404;
    if (getHttpStatus(error) !== 403) return !(error instanceof z.ZodError);
    deniedAt ??= performance.now();
    return performance.now() - deniedAt < iamPropagationMs;
  };
  return withRetries({ timeoutSeconds, isTransient }, read);
}

/** HTTP status of a failed call, if there was an answer. */
export function getHttpStatus(error: unknown): number | undefined {
  if (error instanceof Error && "$metadata" in error) {
    const { $metadata } = error as { $metadata?: { httpStatusCode?: number } };
    return $metadata?.httpStatusCode;
  }
  return undefined;
}
