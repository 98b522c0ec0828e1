/** Takes a serving member out of service: for an update, a restart, a reboot or a new machine. */

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { withFailpoints } from "../adapters/os/failpoint.ts";
import type { RosterMember } from "../cluster/record.ts";
import { leaveLoadBalancer, rejoinLoadBalancer } from "./balancer.ts";
import { transferLeadership } from "./moveLeader.ts";
import type { UpdateBlocked } from "./updateLock.ts";

export interface OutOfServiceSteps<T> {
  readonly config: MemberConfig;
  readonly roster: readonly RosterMember[];
  /** Why the member stops, for the event of a leader's hand-over. */
  readonly because: string;
  /** Whether the member has left the load balancer already. */
  readonly isDrained?: boolean;
  /** Renews the update lock, which may have expired during the drain. Throws if it is lost. */
  readonly renewLock: () => Promise<void>;
  /**
   * What keeps the member from stopping now: another may have failed during the drain. No call to
   * AWS may follow its last check.
   */
  readonly findBlocker: () => Promise<string | undefined>;
  /** Stops or restarts etcd. An outcome of the kind `leaves` says that the machine shuts down. */
  readonly stop: () => Promise<T>;
}

/**
 * Drains the member, checks again, hands leadership over and stops it. Unless the machine shuts
 * down, the member returns to the load balancer, also after a failure.
 *
 * A command normally ends at its first log line after its SSH connection has closed. Here that would
 * leave the member drained and half updated, so errors of stderr are ignored until the end.
 */
export async function takeOutOfService<T extends { readonly kind: string }>(
  steps: OutOfServiceSteps<T>,
): Promise<T | UpdateBlocked> {
  const ignoreError = (): void => undefined;
  process.stderr.on("error", ignoreError);
  let outcome: T | undefined;
  try {
    if (steps.isDrained !== true) await leaveLoadBalancer(steps);
    await steps.renewLock();
    const needs = await steps.findBlocker();
    if (needs !== undefined) return { kind: "wait", needs };
    await withFailpoints("converge:handOver", () =>
      transferLeadership(steps.config, steps, steps.because),
    );
    outcome = await steps.stop();
    return outcome;
  } finally {
    if (outcome?.kind !== "leaves") await rejoinLoadBalancer();
    process.stderr.off("error", ignoreError);
  }
}
