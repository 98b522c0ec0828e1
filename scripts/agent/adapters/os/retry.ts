/** Retries and time limits. */

import { setTimeout as sleep } from "node:timers/promises";

import { reasonOf } from "./log.ts";

/**
 * Repeats something until it succeeds or the time is up, and then throws the last error. The time is monotonic, because a machine's clock
 * may jump while it boots.
 */
export async function until<T>(
  timeoutSeconds: number,
  attempt: () => Promise<T>,
  options: { readonly pauseMs?: number; readonly onFailure?: (reason: string) => void } = {},
): Promise<T> {
  const end = performance.now() + timeoutSeconds * 1000;
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (performance.now() >= end || error instanceof Refusal) {
        throw error;
      }
      options.onFailure?.(reasonOf(error));
    }
    await sleep(options.pauseMs ?? 500);
  }
}

/** An error that retrying will not fix. */
export class Refusal extends Error {}

/** Fails when an action takes too long. What the action started may still be running, so this is only for the end of a process. */
export async function bounded<T>(
  timeoutSeconds: number,
  what: string,
  action: Promise<T>,
): Promise<T> {
  const late = new AbortController();
  try {
    return await Promise.race([
      action,
      sleep(timeoutSeconds * 1000, undefined, { signal: late.signal }).then(() => {
        throw new Error(`${what} did not end within ${timeoutSeconds} s`);
      }),
    ]);
  } finally {
    late.abort();
  }
}
