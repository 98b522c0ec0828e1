/** Time limits. */

import { setTimeout as sleep } from "node:timers/promises";

/**
 * Throws if an action exceeds its timeout. The action is not cancelled, so use this only when the
 * process exits afterwards.
 */
export async function withTimeout<T>(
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

/**
 * Starts one deadline for several calls. A call that is late goes on, so it must be harmless at any
 * time: a read, or a conditional put.
 */
export function startDeadline(seconds: number): <T>(call: Promise<T>) => Promise<T> {
  const end = sleep(1000 * seconds, undefined, { ref: false });
  return async (call) =>
    Promise.race([call, end.then(() => Promise.reject(new Error(`no answer in ${seconds} s`)))]);
}
