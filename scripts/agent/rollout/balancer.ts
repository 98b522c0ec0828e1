/** Takes this member out of the balancer before its etcd stops; otherwise clients would be refused until two checks have failed. */

import { setTimeout as sleep } from "node:timers/promises";

import { leavingSeconds } from "../../../components/contract/balancerCheck.ts";
import { say } from "../adapters/os/log.ts";
import { run } from "../adapters/os/process.ts";
import type { ClusterRecord } from "../cluster/record.ts";

const unit = "etcd-leaving.service";

/** Returns once the balancer sends its clients to other members, if there are any. A failure does not stop what follows. */
export async function leaveBalancer({ roster }: Pick<ClusterRecord, "roster">): Promise<void> {
  if (roster.length === 1) {
    return;
  }
  // The unit may be left from an interrupted attempt, and about to end by itself.
  const { code, stderr } = await run("systemctl", ["restart", unit]);
  if (code !== 0) {
    say(`the balancer goes on sending clients here until etcd has stopped: ${stderr.trim()}`);
    return;
  }
  await sleep(1000 * leavingSeconds);
}

/** Whether the balancer's checks fail on purpose now. */
export async function hasLeftBalancer(): Promise<boolean> {
  return (await run("systemctl", ["is-active", unit])).stdout.trim() === "active";
}

/** Lets the balancer's checks succeed again. */
export async function rejoinBalancer(): Promise<void> {
  await run("systemctl", ["stop", unit]);
}
