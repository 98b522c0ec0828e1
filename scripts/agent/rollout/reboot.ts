/** The command `reboot`: reboots the machine after an OS update, one member at a time. */

import { stat } from "node:fs/promises";

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { requireClusterRecord } from "../adapters/aws/recordStore.ts";
import { withEtcdClient } from "../adapters/etcd/client.ts";
import { findBootScriptBlocker } from "../adapters/machine/bootScript.ts";
import { loadApprovedState, loadMachineIdentity } from "../adapters/machine/desiredState.ts";
import { recordEvent } from "../adapters/machine/eventSpool.ts";
import { withLock } from "../adapters/os/lock.ts";
import { paths } from "../adapters/os/paths.ts";
import { runOrThrow } from "../adapters/os/process.ts";
import type { ClusterRecord } from "../cluster/record.ts";
import { findWindowStart } from "../decisions/rollout/maintenanceWindow.ts";
import { findRebootBlocker } from "../decisions/rollout/reboot.ts";
import { decideMemberUpdate } from "../decisions/rollout/rollingUpdate.ts";
import { diffDesiredStates } from "./converge.ts";
import { withUpdateLock, type UpdateBlocked } from "./updateLock.ts";
import { takeOutOfService } from "./outOfService.ts";
import { gatherUpdateFacts } from "./observe.ts";
import { readReplacementRequest } from "./replaceMachine.ts";

/** Either the machine is rebooting, or the reboot is waiting for something. */
export type RebootOutcome = { readonly kind: "leaves" } | UpdateBlocked;

/**
 * The etcd key by which a member announces that it needs a reboot. Its lease outlasts two polls.
 */
const rebootRequestKey = {
  keyOf: (member: string): string => `etcd-cluster/reboot/${member}`,
  seconds: 150,
};

/** Reboots the machine if it is this member's turn; otherwise returns what it waits for. */
export async function rebootIfAllowed(): Promise<RebootOutcome> {
  const machine = await loadMachineIdentity();
  const { mtimeMs } = await stat(paths.rebootRequired);
  return withLock(async () => {
    const { config } = await loadApprovedState(machine);
    const windowStart = findWindowStart(config.maintenanceWindow, Date.now());
    if (windowStart === undefined) return { kind: "wait", needs: "the maintenance window" };
    const seconds = (Date.now() - Math.max(mtimeMs, windowStart)) / 1000;
    const { record } = await requireClusterRecord(machine.bucket);
    const needs =
      (await readReplacementRequest()) ??
      (await findBootScriptBlocker()) ??
      (await queueForReboot(config, record, seconds)) ??
      (await findRestartBlocker(config, record));
    if (needs !== undefined) return { kind: "wait", needs };
    return withUpdateLock(config, (renewLock) =>
      takeOutOfService({
        config,
        roster: record.roster,
        because: `${config.member} reboots for an OS update`,
        renewLock,
        findBlocker: () => findRestartBlocker(config, record),
        stop: () => rebootMachine(config),
      }),
    );
  });
}

async function queueForReboot(
  { address, member, rebootForUpdates }: MemberConfig,
  { roster }: ClusterRecord,
  seconds: number,
): Promise<string | undefined> {
  const isAllowed = rebootForUpdates === true;
  return withEtcdClient(address, 3000, async (etcd) => {
    const { id, leader } = await etcd.status();
    const isLeader = id === leader;
    if (isAllowed && !isLeader)
      await etcd.claim(rebootRequestKey.keyOf(member), member, rebootRequestKey.seconds);
    const others: string[] = [];
    for (const { name } of roster) {
      if (name !== member && (await etcd.read(rebootRequestKey.keyOf(name))) === name)
        others.push(name);
    }
    return findRebootBlocker({ isAllowed, isLeader, seconds, others });
  });
}

/** Why this member must not restart now, by the rolling update's rules; undefined if it may. */
export async function findRestartBlocker(
  config: MemberConfig,
  record: ClusterRecord,
): Promise<string | undefined> {
  const change = { ...diffDesiredStates(config, config, undefined), restart: true };
  const decision = decideMemberUpdate(await gatherUpdateFacts(config, record, change, true));
  if (decision.kind === "apply") return undefined;
  return decision.kind === "wait" ? decision.needs : decision.reason;
}

async function rebootMachine({ address, member }: MemberConfig): Promise<RebootOutcome> {
  await withEtcdClient(address, 3000, (etcd) =>
    etcd.giveBack(rebootRequestKey.keyOf(member), member),
  );
  recordEvent("machine", "reboots, because an update asks for that");
  await runOrThrow("systemctl", ["reboot"]);
  return { kind: "leaves" };
}
