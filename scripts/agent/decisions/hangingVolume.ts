/** Decides what a member does about a volume that neither answers nor fails, as a failed EBS volume does. */

import { quorumOf } from "../cluster/record.ts";

/** Seconds for which one access has to hang. */
export const hangSeconds = {
  /** Until `status` says so. */
  reported: 8,
  /** Until the alarm is raised, and until the volume is given up on a second machine. */
  serious: 30,
  /** Until the machine is replaced, in case its host is at fault. */
  machine: 120,
} as const;

/** What is known when a volume has hung for `hangSeconds.serious`. */
export interface HangFacts {
  readonly seconds: number;
  /** Whether it hung on the member's previous machine, and etcd has never started on this one. */
  readonly hungBefore: boolean;
  /** Other members that have answered a linearizable read just now. */
  readonly serving: number;
  readonly rosterSize: number;
}

/** `abandon` also replaces the machine, which cannot let go of the volume. */
export type HangAction = "wait" | "replaceMachine" | "abandon" | "waitForOperator";

/** A volume is given up only while a quorum of the others has every acknowledged write. Another machine loses nothing. */
export function hangAction({ seconds, hungBefore, serving, rosterSize }: HangFacts): HangAction {
  if (!hungBefore) return seconds >= hangSeconds.machine ? "replaceMachine" : "wait";
  if (seconds < hangSeconds.serious) return "wait";
  return serving >= quorumOf(rosterSize) ? "abandon" : "waitForOperator";
}

/** What happens next, for `status`. */
export function hangInWords(volumeId: string, action: HangAction): string {
  const next = {
    wait: "if that lasts two minutes, the member gets another machine, and then another volume",
    replaceMachine: "the member gets another machine, in case the host is at fault",
    abandon:
      "it did on the previous machine too, so the member gets another volume, and this one is kept",
    waitForOperator:
      "the others have no quorum, so it may hold the newest data. To give up every volume that hangs: `etcd-cluster replace-volume`",
  };
  return `volume ${volumeId} hangs; ${next[action]}`;
}
