/** Says what a restore does with the alarm by which `migrate out` makes a cluster read-only. */

import { formatCliCommand } from "../stack/suggestedCommands.ts";
import type { ClusterRestorePlan } from "./plan.ts";

export interface MoveWarningSource {
  /** Whether the data to restore has the alarm; undefined unless a member has prepared it. */
  readonly isReadOnly?: boolean | undefined;
  /** This run restores nothing. The one that does will know more before it begins. */
  readonly isPreview?: boolean;
}

/** Returns no line if neither the cluster nor the data has the alarm. */
export function listMoveWarnings(
  { hasQuorum, isMovedOut = false }: Pick<ClusterRestorePlan, "hasQuorum" | "isMovedOut">,
  { isReadOnly, isPreview = false }: MoveWarningSource,
): string[] {
  const disarm = `\`${formatCliCommand("etcdctl", "--", "alarm", "disarm")}\``;
  if (isReadOnly === true) {
    return [
      `WARNING: this data is from after \`migrate out\`, so the cluster will be read-only. If its clients are to come back from the other etcd, ${disarm} lifts that`,
    ];
  }
  if (isMovedOut && isReadOnly === false) {
    return [
      "WARNING: `migrate out` has made this cluster read-only, and after the restore it accepts writes again. They will not reach the etcd that its keys were moved to",
    ];
  }
  if (hasQuorum && !isMovedOut && (isReadOnly === false || isPreview)) return [];
  const subject = isMovedOut
    ? "WARNING: `migrate out` has made this cluster read-only"
    : "if `migrate out` has ever made this cluster read-only";
  return [
    `${subject}: data from after the move stays read-only until ${disarm}, and other data accepts writes`,
  ];
}
