/** Decides what a member does when AWS announces the end of its machine. */

import { leavingSeconds } from "../../../components/contract/balancerCheck.ts";
import type { Notices } from "../cluster/notices.ts";

/** What the member does about a notice. */
export type Reaction = {
  readonly kind:
    /** Nothing. */
    | "stay"
    /** Hand leadership over and continue. */
    | "handOver"
    /** Hand leadership over. No other member may change meanwhile, because this one ends within minutes. */
    | "endsSoon"
    /** Replace the machine as soon as all other members are healthy. */
    | "replace"
    /** Stop etcd cleanly now, because the machine is about to end. */
    | "leave";
  readonly because: string;
};

/**
 * Milliseconds before a spot instance ends at which its member leaves: 10 s until the next look at the notices and the main loop's next
 * round, the balancer's wait, and 20 s to stop etcd and detach the volume.
 */
const stopBeforeMs = 10_000 + 1000 * leavingSeconds + 20_000;

/**
 * Decides what to do. A spot instance serves until shortly before its end: leaving earlier would not bring the replacement sooner, and if
 * two are reclaimed together, the quorum would be lost for longer. An instance that is only at risk is not replaced, because the group
 * would launch the same type in the same zone, at the same risk.
 */
export function reactionTo({ interruptedAt, event, atRisk }: Notices, now: number): Reaction {
  const time = (at: number): string => new Date(at).toISOString();
  if (interruptedAt !== undefined) {
    const because = `AWS reclaims this spot instance at ${time(interruptedAt)}`;
    return { kind: now >= interruptedAt - stopBeforeMs ? "leave" : "endsSoon", because };
  }
  if (event !== undefined) {
    const because = `AWS has scheduled ${event.code} for this machine at ${time(event.notBefore)}`;
    return { kind: "replace", because };
  }
  return atRisk
    ? { kind: "handOver", because: "AWS may soon reclaim this spot instance" }
    : { kind: "stay", because: "" };
}
