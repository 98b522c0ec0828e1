/** Decides how to carry out an operator's request to restart this member's etcd. */

import { isNeededForQuorum } from "./rollingUpdate.ts";

export interface EtcdRestartFacts {
  readonly isVolumeHanging: boolean;
  readonly hasProcess: boolean;
  /** `serves`: etcd answers a linearizable read. `answers`: it answers only status requests. */
  readonly own: "serves" | "answers" | "silent";
  /** Other members that have answered a linearizable read just now. */
  readonly serving: number;
  readonly voters: number;
}

/** `inTurn`: restart under the rolling update's lock and health checks. `kill`: restart at once. */
export type EtcdRestartPlan = "inTurn" | "kill" | { readonly refusal: string };

/** A member that does not serve is restarted at once, unless the others may need its vote. */
export function planEtcdRestart(facts: EtcdRestartFacts): EtcdRestartPlan {
  const { own, serving, voters } = facts;
  if (facts.isVolumeHanging) return { refusal: "its volume hangs, which a restart does not cure" };
  if (!facts.hasProcess) return { refusal: "etcd is not running; the agent starts it when it can" };
  if (own === "serves") return "inTurn";
  if (isNeededForQuorum(serving, voters)) {
    return { refusal: "the other members have a quorum only with its vote" };
  }
  // An election may be under way that needs this member.
  return own === "answers" && serving === 0
    ? { refusal: "its etcd answers, but reaches no quorum, which a restart does not cure" }
    : "kill";
}
