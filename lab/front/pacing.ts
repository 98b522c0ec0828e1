/** Slows down the polling of terraform-provider-aws. */

import { createHash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { isProviderRequest, type AwsApiCall } from "./call.ts";

/** Each repetition of a request is delayed this much longer than the previous one. */
const pollDelayStepMs = 20;
const maxPollDelayMs = 1000;

/** A request that is repeated later than this no longer counts as a repetition. */
const repeatedRequestWindowMs = 3000;

/**
 * The lab runs terraform-provider-aws without its waiters' pauses, which add up to minutes. The
 * provider would then poll in a tight loop, so the lab delays repeated requests instead.
 */
export class ProviderPollThrottle {
  readonly #recent = new Map<string, { readonly repetitions: number; readonly at: number }>();

  /** Records a request, and returns how long to delay it, in milliseconds. */
  computeDelayMs({ request }: Pick<AwsApiCall, "request">, now: number): number {
    if (!isProviderRequest(request)) return 0;
    for (const [key, { at }] of this.#recent) {
      if (now - at > repeatedRequestWindowMs) this.#recent.delete(key);
    }
    const { method, target, body } = request;
    const key = createHash("sha1").update(`${method} ${target} `).update(body).digest("hex");
    const repetitions = (this.#recent.get(key)?.repetitions ?? -1) + 1;
    this.#recent.set(key, { repetitions, at: now });
    return Math.min(repetitions * pollDelayStepMs, maxPollDelayMs);
  }

  async delay(call: AwsApiCall): Promise<void> {
    const pause = this.computeDelayMs(call, performance.now());
    if (pause > 0) await sleep(pause);
  }
}
