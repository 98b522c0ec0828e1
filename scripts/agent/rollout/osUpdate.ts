/**
 * The command `os-update`: installs Debian's updates in the maintenance window, one member at a
 * time. Without a window, apt's own timer installs them.
 */

import { statSync } from "node:fs";

import type { MemberConfig } from "../../../components/contract/memberConfig.ts";
import { requireClusterRecord } from "../adapters/aws/recordStore.ts";
import { findBootScriptBlocker } from "../adapters/machine/bootScript.ts";
import { loadCachedApprovedState, loadMachineIdentity } from "../adapters/machine/desiredState.ts";
import { recordEvent } from "../adapters/machine/eventSpool.ts";
import { readFileIfExists, writeFileDurably } from "../adapters/os/files.ts";
import { paths } from "../adapters/os/paths.ts";
import { runOrThrow, runProgram } from "../adapters/os/process.ts";
import { findWindowStart } from "../decisions/maintenanceWindow.ts";
import { findRestartBlocker } from "./reboot.ts";
import { readReplacementRequest } from "./replaceMachine.ts";
import { withUpdateLock, type UpdateBlocked } from "./updateLock.ts";

/** apt is never killed halfway: the command's own timeout ends first, and leaves it running. */
const aptTimeoutSeconds = 86_400;

/**
 * Skips the run of apt's timer while the approved desired state has a window. The condition reads
 * that file itself, so updates resume even if an agent that knows no window is installed.
 */
const aptTimerDropIn = `[Service]
ExecCondition=/bin/sh -c '! grep -qs "maintenanceWindow.:{" "${paths.configs}/$$(cat ${paths.approved}).json"'
`;

export async function suspendAptTimer(): Promise<void> {
  if (await writeFileDurably(paths.aptDropIn, aptTimerDropIn, { mode: 0o644 })) {
    await runOrThrow("systemctl", ["daemon-reload"]);
  }
}

/** Whether the maintenance window is open, and this machine has not run apt in it yet. */
export async function isOsUpdateDue({ maintenanceWindow }: MemberConfig): Promise<boolean> {
  const start = maintenanceWindow && findWindowStart(maintenanceWindow, Date.now());
  return start !== undefined && Number((await readFileIfExists(paths.osUpdatedAt)) ?? 0) < start;
}

/** apt's script exits with 0 after a failure too: only a stamp from today shows a success. */
async function runApt(): Promise<void> {
  const today = new Date().setHours(0, 0, 0, 0);
  // Without arguments, it refreshes the package lists first. A new machine may have none yet.
  await runProgram(paths.aptDaily, [], { timeoutSeconds: aptTimeoutSeconds });
  if ((statSync(paths.aptUpgradeStamp, { throwIfNoEntry: false })?.mtimeMs ?? 0) >= today) return;
  const failure = "Debian's updates have failed: `sudo unattended-upgrade --dry-run -v` says why";
  recordEvent("machine", failure);
  throw new Error(failure);
}

/** Installs the updates if they are due and it is this member's turn. */
export async function updateOsIfAllowed(): Promise<{ readonly kind: "done" } | UpdateBlocked> {
  const machine = await loadMachineIdentity();
  const { config } = await loadCachedApprovedState(machine);
  if (!(await isOsUpdateDue(config))) return { kind: "wait", needs: "the next maintenance window" };
  const { record } = await requireClusterRecord(machine.bucket);
  const findBlocker = async (): Promise<UpdateBlocked | undefined> => {
    const needs =
      (await readReplacementRequest()) ??
      (await findBootScriptBlocker()) ??
      (await findRestartBlocker(config, record));
    return needs === undefined ? undefined : { kind: "wait", needs };
  };
  const install = async (): Promise<{ readonly kind: "done" }> => {
    // Record the attempt first, or a failing apt would take the lock again every minute.
    await writeFileDurably(paths.osUpdatedAt, String(Date.now()));
    recordEvent("machine", "installs Debian's updates in the maintenance window");
    await runApt();
    return { kind: "done" };
  };
  // Check again under the lock: its last holder may have just stopped its etcd. The machine's own
  // lock stays free, so that the main loop can heal this member while apt runs.
  return (
    (await findBlocker()) ?? withUpdateLock(config, async () => (await findBlocker()) ?? install())
  );
}
