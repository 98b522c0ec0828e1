/** How long EC2's answers have to agree before a volume counts as lost. */

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";

/** What is known of a volume that cannot be used. */
export type VolumeLossEvidence =
  /** The member or an operator has tagged the volume as abandoned. */
  | { readonly kind: "abandoned" }
  /** EC2 lists the volume as `deleting`, `deleted` or `error`. */
  | { readonly kind: "reported" }
  /** EC2 says that the volume does not exist. */
  | {
      readonly kind: "unknown";
      /** Seconds since the member first served from the volume; undefined if never, or unknown. */
      readonly usedSeconds: number | undefined;
      /** Whether EC2 lists other volumes of this machine, such as its root disk. */
      readonly knowsOthers: boolean;
      /** Whether a quorum of the other members serves, so that a mistake would cost no write. */
      readonly othersServe: boolean;
    };

/** Seconds after which a search by tags finds a replacement volume that was just created. */
const certainLossWaitSeconds = 3;

/** EC2 is eventually consistent, so it may not know a volume younger than this yet. */
const newVolumeGraceSeconds = 300;

/** How long an otherwise up-to-date EC2 must deny that an older volume exists. */
const volumeNotFoundWaitSeconds = 30;

/**
 * How long the evidence must persist before a volume counts as lost. If the user has set
 * `volumeLossSeconds`, it applies to all evidence from EC2.
 */
export function chooseVolumeLossSeconds(
  evidence: VolumeLossEvidence,
  recovery: Pick<MemberConfig["recovery"], "volumeLossSeconds" | "byEvidence">,
): number {
  if (evidence.kind === "abandoned") return certainLossWaitSeconds;
  if (recovery.byEvidence?.volume !== true) return recovery.volumeLossSeconds;
  if (evidence.kind === "reported") return certainLossWaitSeconds;
  const { usedSeconds = 0, knowsOthers, othersServe } = evidence;
  return knowsOthers && (usedSeconds > newVolumeGraceSeconds || othersServe)
    ? volumeNotFoundWaitSeconds
    : recovery.volumeLossSeconds;
}

/** Whether `AttachVolume` has to deny the volume too, because a mistake could cost writes. */
export function needsLossConfirmation(evidence: VolumeLossEvidence): boolean {
  return evidence.kind === "unknown" && !evidence.othersServe;
}
