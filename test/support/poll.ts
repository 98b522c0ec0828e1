/**
 * Waits in tests: one polling loop, and its three common uses. Callers give `seconds` for an idle
 * host, and the loop scales them.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { errorMessage } from "../../lab/host/errorMessage.ts";
import { scaleDeadline } from "./deadline.ts";

/** Calls `probe` until it returns a value other than undefined. An error ends the wait at once. */
export async function poll<T>(
  probe: () => Promise<T | undefined> | T | undefined,
  seconds = 10,
  intervalMs = 50,
  timeoutError = (): unknown =>
    new Error(`waited ${scaleDeadline(seconds)} s for ${probe.toString()}`),
): Promise<T> {
  const deadline = performance.now() + scaleDeadline(seconds * 1000);
  for (;;) {
    const value = await probe();
    if (value !== undefined) return value;
    if (performance.now() > deadline) throw timeoutError();
    await sleep(intervalMs);
  }
}

/** Waits until a condition is true. An error ends the wait at once. */
export async function until(
  what: string,
  holds: () => Promise<boolean> | boolean,
  seconds = 120,
  intervalMs = 20,
): Promise<void> {
  const timeoutError = () => new Error(`waited ${scaleDeadline(seconds)} s until ${what}`);
  await poll(async () => (await holds()) || undefined, seconds, intervalMs, timeoutError);
}

/** Retries `attempt` until it succeeds. Throws its last error at the deadline. */
export async function eventually<T>(
  attempt: () => Promise<T>,
  seconds = 30,
  intervalMs = 200,
): Promise<T> {
  let lastError: unknown;
  const probe = async () => {
    try {
      return { value: await attempt() };
    } catch (error) {
      lastError = error;
      return undefined;
    }
  };
  return (await poll(probe, seconds, intervalMs, () => lastError)).value;
}

/** Retries `probe` until it returns a value without throwing. Also returns how long that took. */
export async function waitFor<T>(
  what: string,
  seconds: number,
  probe: () => Promise<T | undefined>,
  intervalMs = 300,
): Promise<{ value: T; seconds: number }> {
  const started = performance.now();
  const attempt = async () => {
    const value = await probe();
    if (value === undefined) throw new Error("the condition does not hold");
    return { value, seconds: (performance.now() - started) / 1000 };
  };
  return eventually(attempt, seconds, intervalMs).catch((error: unknown) => {
    throw new Error(`waited ${scaleDeadline(seconds)} s for ${what}; last: ${errorMessage(error)}`);
  });
}
