/** Decides how a member reacts to spot interruptions and scheduled EC2 maintenance. */

import { unhealthyDetectionSeconds } from "../../../../components/contract/limits/balancerCheck.ts";
import type { InstanceNotices } from "../../cluster/notices.ts";

export type NoticeReaction = {
  readonly kind:
    /** Keep serving as before. */
    | "stay"
    /** Transfer leadership and keep serving. */
    | "handOver"
    /** Transfer leadership and block other members' updates: termination is minutes away. */
    | "endsSoon"
    /** Replace the machine as soon as all other members are healthy. */
    | "replace"
    /** Stop etcd cleanly now, because the machine is about to be terminated. */
    | "leave";
  readonly because: string;
};

/**
 * How long before a spot interruption the member leaves: 10 s for the next poll of the notices and
 * the main loop's next round, the load balancer's drain, and 20 s to stop etcd and detach the
 * volume.
 */
const spotStopLeadMs = 10_000 + 1000 * unhealthyDetectionSeconds + 20_000;

/**
 * A spot instance serves until shortly before its interruption: leaving earlier would not bring the
 * replacement sooner, and if two are reclaimed together, the quorum would be lost for longer. An
 * instance that is only at risk is not replaced, because the Auto Scaling group would launch the
 * same type in the same zone.
 */
export function chooseNoticeReaction(
  { interruptedAt, event, atRisk }: InstanceNotices,
  now: number,
): NoticeReaction {
  const time = (at: number): string => new Date(at).toISOString();
  if (interruptedAt !== undefined) {
    const because = `AWS reclaims this spot instance at ${time(interruptedAt)}`;
    return { kind: now >= interruptedAt - spotStopLeadMs ? "leave" : "endsSoon", because };
  }
  if (event !== undefined) {
    const because = `AWS has scheduled ${event.code} for this machine at ${time(event.notBefore)}`;
    return { kind: "replace", because };
  }
  return atRisk
    ? { kind: "handOver", because: "AWS may soon reclaim this spot instance" }
    : { kind: "stay", because: "" };
}
