/** Decides what a member does about an EBS volume whose I/O hangs without failing. */

/** How long a single volume access must hang before each reaction. */
export const hangThresholdSeconds = {
  /** After this long, `etcd-cluster status` reports the hang. */
  reported: 8,
  /** After this long the alarm is raised, and a replacement machine abandons the volume. */
  serious: 30,
  /** After this long the machine is replaced, in case its host is at fault. */
  machine: 120,
} as const;

/** Seconds for which a hang on an earlier machine counts as evidence against the volume. */
const hangEvidenceTtlSeconds = 3600;

/** After abandoning a volume, a member replaces nothing because of a hang for this long. */
const abandonBackoffSeconds = 6 * 3600;

/** What is known when a volume has hung for `hangThresholdSeconds.serious`. */
export interface VolumeHangFacts {
  readonly seconds: number;
  /**
   * Seconds for which a quorum of the other members has committed writes and the cluster record
   * has been readable, without interruption; undefined if that is not so now.
   */
  readonly servingSeconds: number | undefined;
  /** Seconds since the volume hung on another machine; Infinity if it never did. */
  readonly hungSecondsAgo: number;
  /** Seconds since the member last abandoned a volume that hung; Infinity if it never did. */
  readonly abandonedSecondsAgo: number;
  /** Whether etcd has ever started on this machine. */
  readonly hasStarted: boolean;
  /** False while the volume is stuck on a previous machine; this host is then not at fault. */
  readonly isAttachedHere: boolean;
}

/** `abandon` also replaces the machine if the volume is attached to it. */
export type VolumeHangAction =
  "wait" | "replaceMachine" | "abandon" | "waitForOperator" | "backOff";

/**
 * Nothing is replaced unless the cluster serves without this member: launches tend to fail when EBS
 * does, and a member that waits is back as soon as its volume answers.
 */
export function chooseHangAction(facts: VolumeHangFacts): VolumeHangAction {
  const { seconds, servingSeconds, hasStarted, isAttachedHere } = facts;
  if (servingSeconds === undefined) return "waitForOperator";
  if (facts.abandonedSecondsAgo < abandonBackoffSeconds) return "backOff";
  const hungBefore = facts.hungSecondsAgo < hangEvidenceTtlSeconds;
  const hangsAgain = hungBefore && isAttachedHere && !hasStarted;
  const limit = hangsAgain ? hangThresholdSeconds.serious : hangThresholdSeconds.machine;
  // If the other members have only just recovered from a stall, this one probably will too.
  if (seconds < limit || servingSeconds < limit / 2) return "wait";
  return hungBefore || !isAttachedHere ? "abandon" : "replaceMachine";
}

/** The state of abandoning a volume, after a crash or a failed EC2 call has interrupted it. */
export interface AbandonVolumeFacts {
  /** Whether the call to tag the volume as abandoned succeeded, and whether EC2 shows the tag. */
  readonly wasTagged: boolean;
  readonly isAbandoned: boolean;
  readonly isAttachedHere: boolean;
  /** Seconds since the last call to tag the volume as abandoned. */
  readonly requestSecondsAgo: number;
}

/** Seconds after which a failed tagging call can no longer take effect unnoticed. */
const tagSettleSeconds = 60;

/** How to finish abandoning a volume. etcd must not start here until the result is `done`. */
export function planAbandonResume(facts: AbandonVolumeFacts): "terminate" | "wait" | "done" {
  const { wasTagged, isAbandoned, isAttachedHere, requestSecondsAgo } = facts;
  if ((wasTagged || isAbandoned) && isAttachedHere) return "terminate";
  return isAbandoned || requestSecondsAgo >= tagSettleSeconds ? "done" : "wait";
}

/** Explains a hanging volume and the agent's next step, for `etcd-cluster status`. */
export function describeVolumeHang(
  member: string,
  volumeId: string,
  action: VolumeHangAction,
): string {
  const commands = `To try another machine: \`etcd-cluster fence ${member}\`, then \`unfence ${member}\`. To abandon every volume that hangs: \`etcd-cluster replace-volume\``;
  const next = {
    wait: "if that lasts two minutes while the others serve, the member gets another machine, and then another volume",
    replaceMachine: "the member gets another machine, in case the host is at fault",
    abandon: "another machine has not helped, so the member gets a new volume; this one is kept",
    waitForOperator: `the others have no quorum, or the cluster record cannot be read, so nothing is replaced. ${commands}`,
    backOff: `so did the member's previous volume, so nothing is replaced for six hours. ${commands}`,
  };
  return `volume ${volumeId} hangs; ${next[action]}`;
}
