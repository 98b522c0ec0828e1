/** Retries AWS calls and polls for their results. */

import { setTimeout as sleep } from "node:timers/promises";

import type { Context } from "../shared/resource.ts";
import type { Aws } from "./environment.ts";

/** Code of an AWS error, for instance `DependencyViolation`. */
export function codeOf(error: unknown): string {
  return error instanceof Error ? error.name : "";
}

/** The answer, or undefined when AWS says that there is no such thing. */
export async function unlessMissing<T>(
  missing: readonly string[],
  call: () => Promise<T>,
): Promise<T | undefined> {
  try {
    return await call();
  } catch (error) {
    if (missing.includes(codeOf(error))) {
      return undefined;
    }
    throw error;
  }
}

/** Longest pause between two polls, in milliseconds; short, because the lab is local. */
const longestPause = 3000;

type Waiting = Pick<Context<Aws>, "signal" | "progress" | "timeoutSeconds">;

/** Whether an error matches one of these: a code, or "code: words" for only some of its messages. */
function says(error: unknown, texts: readonly string[]): boolean {
  const said = `${codeOf(error)}: ${error instanceof Error ? error.message : ""}`;
  return texts.some((text) => {
    const [code = "", words = ""] = text.split(": ");
    return said.startsWith(`${code}: `) && said.includes(words);
  });
}

/** How long the real provider waits until new things in IAM or S3 are visible everywhere, seconds. */
export const propagationSeconds = 2 * 60;

/** Retries a call while AWS returns one of these transient errors; "code: words" matches only some messages of a code. */
export async function whileBusy<T>(
  busy: readonly string[],
  context: Waiting,
  seconds: number,
  call: () => Promise<T>,
): Promise<T> {
  const deadline = deadlineOf(context, seconds);
  for (let pause = 100; ; pause = Math.min(pause * 1.5, longestPause)) {
    try {
      return await call();
    } catch (error) {
      if (!says(error, busy) || Date.now() > deadline) {
        throw error;
      }
      context.progress(`still refused: ${codeOf(error)}`);
    }
    await sleep(pause, undefined, { signal: context.signal });
  }
}

/** Polls until there is an answer; undefined means not yet. */
export async function until<T>(
  what: string,
  context: Waiting,
  seconds: number,
  look: () => Promise<T | undefined>,
): Promise<T> {
  const deadline = deadlineOf(context, seconds);
  const started = Date.now();
  for (let pause = 100; ; pause = Math.min(pause * 1.5, longestPause)) {
    const found = await look();
    if (found !== undefined) {
      return found;
    }
    if (Date.now() > deadline) {
      throw new Error(`waiting for ${what}: timeout after ${timeoutOf(context, seconds)} s`);
    }
    const waited = Math.round((Date.now() - started) / 1000);
    if (waited >= 2) {
      context.progress(`waiting for ${what} (${waited} s)`);
    }
    await sleep(pause, undefined, { signal: context.signal });
  }
}

/** The user's customTimeouts, or the real provider's default. */
function timeoutOf(context: Waiting, seconds: number): number {
  return context.timeoutSeconds > 0 ? context.timeoutSeconds : seconds;
}

function deadlineOf(context: Waiting, seconds: number): number {
  return Date.now() + timeoutOf(context, seconds) * 1000;
}
