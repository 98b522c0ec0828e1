/** Waits for a condition, and reports what is still missing. */

import { withRetries } from "../../../components/contract/util/retry.ts";
import { progressReporter } from "./progress.ts";

/** The result of one poll: the awaited value, or a text that says what is still pending. */
export type PollResult<T> = { readonly done: T } | { readonly still: string };

/**
 * Polls every second until the condition holds, and prints what is pending whenever that changes.
 *
 * @param seconds the timeout; there is always one poll, and a poll that has started is completed
 * @param timeoutMessage builds the error message from what was pending and the elapsed time
 */
export function pollWithProgress<T>(
  poll: () => Promise<PollResult<T>>,
  seconds: number,
  timeoutMessage: (still: string, elapsed: string) => string,
): Promise<{ done: T; elapsed: string }> {
  return progressReporter.during("waiting", async () => {
    const started = performance.now();
    const formatElapsed = (): string => `${((performance.now() - started) / 1000).toFixed(0)} s`;
    let reported = "";
    const isPending = (now: PollResult<T>): boolean => "still" in now;
    const policy = { timeoutSeconds: seconds, pauseMs: 1000, isPending };
    const last = await withRetries(policy, async () => {
      const now = await poll();
      if ("still" in now && now.still !== reported) {
        reported = now.still;
        progressReporter.clear();
        process.stderr.write(`${reported} (${formatElapsed()})\n`);
      }
      return now;
    });
    if ("done" in last) return { done: last.done, elapsed: formatElapsed() };
    throw new Error(timeoutMessage(last.still, formatElapsed()));
  });
}
