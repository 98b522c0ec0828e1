/**
 * The code under test, and the order of the effects that the agent promises: what a broken variant
 * replaces.
 */

import * as transitions from "../../scripts/agent/cluster/recordChanges.ts";
import {
  chooseVolumeLossSeconds,
  needsLossConfirmation,
} from "../../scripts/agent/cluster/volumeLoss.ts";
import {
  chooseHangAction,
  planAbandonResume,
} from "../../scripts/agent/decisions/member/hangingVolume.ts";
import { nextAction } from "../../scripts/agent/decisions/member/nextAction.ts";
import { planOperatorRestoreStep } from "../../scripts/agent/decisions/recovery/operatorRestore.ts";
import { planResizeStep } from "../../scripts/agent/decisions/rollout/resize.ts";

/** How effects order their steps; docs/internals/recovery.md promises each of these. */
export interface Order {
  /** All agent processes of a machine take one lock from read to act. */
  readonly lock: boolean;
  /** Puts of the record depend on the version that was read. */
  readonly conditional: boolean;
  /** Etcd is stopped, and gone, before its log is read. */
  readonly stopToAttest: boolean;
  /** Set-aside data is attested. */
  readonly attestSetAside: boolean;
  /** The commit index is raised to the last entry in the copy of a survivor. */
  readonly raiseCommit: boolean;
  /** Attestations are those of the record's epoch. */
  readonly epochs: boolean;
  /**
   * The backstops: the unit does not start held data, and nothing starts on a machine without
   * etcd's settings.
   */
  readonly secondGuards: boolean;
  /** A reboot takes the permit away. */
  readonly permitInMemory: boolean;
  /** An operator's restore fences members that have not attested. */
  readonly fence: boolean;
  /** A volume is formatted only when nothing is on it. */
  readonly formatOnlyBlank: boolean;
  /** A removal counts only if a majority reports it. */
  readonly majority: boolean;
  /** A majority is also counted against the last correct record's roster. */
  readonly lastRoster: boolean;
  /** etcd does not start on a log that is shorter than its member reported. */
  readonly reached: boolean;
  /** A member with a quorum uploads, whatever the record says. */
  readonly quorumCounts: boolean;
  /** An error of EC2's API restarts the count for a lost volume. */
  readonly errorRestartsCount: boolean;
  /** etcd does not start from before its volume is tagged as abandoned. */
  readonly barAbandoned: boolean;
  /** A source that was prepared early records where the log ended then. */
  readonly earlyRank: boolean;
  /** That source is discarded when a quorum returns. Only the disk's space depends on it. */
  readonly discardEarly: boolean;
}

/** What one run of the model drives. */
export interface Rules {
  readonly nextAction: typeof nextAction;
  readonly resizeStep: typeof planResizeStep;
  readonly switchStep: typeof planOperatorRestoreStep;
  readonly lossSeconds: typeof chooseVolumeLossSeconds;
  readonly needsConfirmation: typeof needsLossConfirmation;
  readonly hangAction: typeof chooseHangAction;
  readonly resumeAbandon: typeof planAbandonResume;
  readonly transitions: Pick<
    typeof transitions,
    | "firstRecord"
    | "withMemberJoined"
    | "withMemberEntered"
    | "withMemberLeaving"
    | "withMemberDropped"
    | "withRollCallOpened"
    | "withRollCallClosed"
    | "nextGeneration"
    | "withRecordCorrected"
  >;
  readonly order: Order;
  /**
   * What a broken variant does in place of one of the agent's effects, by the name of its
   * failpoint.
   */
  readonly effects: Readonly<Record<string, (effect: () => Promise<unknown>) => Promise<unknown>>>;
}

/** The real ones. */
export const realRules: Rules = {
  nextAction,
  resizeStep: planResizeStep,
  switchStep: planOperatorRestoreStep,
  lossSeconds: chooseVolumeLossSeconds,
  needsConfirmation: needsLossConfirmation,
  hangAction: chooseHangAction,
  resumeAbandon: planAbandonResume,
  transitions,
  effects: {},
  order: {
    lock: true,
    conditional: true,
    stopToAttest: true,
    attestSetAside: true,
    raiseCommit: true,
    epochs: true,
    secondGuards: true,
    permitInMemory: true,
    fence: true,
    formatOnlyBlank: true,
    reached: true,
    majority: true,
    lastRoster: true,
    quorumCounts: true,
    errorRestartsCount: true,
    barAbandoned: true,
    earlyRank: true,
    discardEarly: true,
  },
};
