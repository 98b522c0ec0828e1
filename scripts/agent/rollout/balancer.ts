/**
 * Takes this member out of the load balancer before etcd stops. Otherwise clients would be refused
 * until two health checks have failed.
 */

import { setTimeout as sleep } from "node:timers/promises";

import { unhealthyDetectionSeconds } from "../../../components/contract/limits/balancerCheck.ts";
import { logLine } from "../adapters/os/log.ts";
import { runProgram } from "../adapters/os/process.ts";
import type { RosterMember } from "../cluster/record.ts";

const leavingUnitName = "etcd-leaving.service";

/**
 * Returns once the load balancer sends clients to the other members, if there are any. A failure is
 * only logged.
 */
export async function leaveLoadBalancer({
  roster,
}: {
  readonly roster: readonly RosterMember[];
}): Promise<void> {
  if (roster.length === 1) {
    return;
  }
  // Restart, not start: the unit may be left from an interrupted attempt, and about to time out.
  const { code, stderr } = await runProgram("systemctl", ["restart", leavingUnitName]);
  if (code !== 0) {
    logLine(`the balancer goes on sending clients here until etcd has stopped: ${stderr.trim()}`);
    return;
  }
  await sleep(1000 * unhealthyDetectionSeconds);
}

/** Whether this member is failing the load balancer's health checks on purpose. */
export async function hasLeftLoadBalancer(): Promise<boolean> {
  return (await runProgram("systemctl", ["is-active", leavingUnitName])).stdout.trim() === "active";
}

/** Lets the load balancer's health checks pass again. */
export async function rejoinLoadBalancer(): Promise<void> {
  await runProgram("systemctl", ["stop", leavingUnitName]);
}
