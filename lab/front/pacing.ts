/** Slows down a provider that polls. */

import { createHash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { Call } from "./call.ts";

/** Each repetition waits this much longer than the one before, up to the longest pause. */
const stepMilliseconds = 20;
const longestMilliseconds = 1000;

/** After this long, the same request is a new one. */
const memoryMilliseconds = 3000;

/**
 * The lab runs terraform-provider-aws without the pauses of its waiters, which add up to minutes. It then polls as fast as it gets answers,
 * so the front holds each repeated request back instead.
 */
export class Pacing {
  readonly #recent = new Map<string, { readonly repetitions: number; readonly at: number }>();

  /** Notes a request, and returns how long it has to wait, in milliseconds. */
  pauseOf({ request }: Pick<Call, "request">, now: number): number {
    if (request.headers["user-agent"]?.includes("terraform-provider-aws") !== true) return 0;
    for (const [key, { at }] of this.#recent) {
      if (now - at > memoryMilliseconds) this.#recent.delete(key);
    }
    const { method, target, body } = request;
    const key = createHash("sha1").update(`${method} ${target} `).update(body).digest("hex");
    const repetitions = (this.#recent.get(key)?.repetitions ?? -1) + 1;
    this.#recent.set(key, { repetitions, at: now });
    return Math.min(repetitions * stepMilliseconds, longestMilliseconds);
  }

  /** Waits until a call may go on. */
  async hold(call: Call): Promise<void> {
    const pause = this.pauseOf(call, performance.now());
    if (pause > 0) await sleep(pause);
  }
}
