/** Waits for a condition, and reports what is still missing. */

import { setTimeout as sleep } from "node:timers/promises";
import { progress } from "./progress.ts";

/** The result of one check: the value that was waited for, or in words what is still missing. */
export type Look<T> = { readonly done: T } | { readonly still: string };

/**
 * Checks again and again until the condition holds. What is still missing is printed on stderr whenever it changes, with the elapsed time.
 *
 * @param seconds limit for everything; there is always one check, and a check that has started is completed
 * @param timeoutMessage makes the error message from what was still missing and the elapsed seconds
 */
export function untilDone<T>(
  look: () => Promise<Look<T>>,
  seconds: number,
  timeoutMessage: (still: string, elapsed: string) => string,
): Promise<{ done: T; elapsed: string }> {
  return progress.during("waiting", async () => {
    const started = performance.now();
    let reported = "";
    for (;;) {
      const now = await look();
      const past = (performance.now() - started) / 1000;
      const elapsed = `${past.toFixed(0)} s`;
      if ("done" in now) return { done: now.done, elapsed };
      if (past > seconds) throw new Error(timeoutMessage(now.still, elapsed));
      if (now.still !== reported) {
        progress.clear();
        process.stderr.write(`${now.still} (${elapsed})\n`);
      }
      reported = now.still;
      await sleep(1000);
    }
  });
}
