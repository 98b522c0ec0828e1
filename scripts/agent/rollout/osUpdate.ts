/**
 * The command `os-update`: installs Debian's updates in the maintenance window, one member at a
 * time. Without a window, apt's timer starts the command on the member's day of the week.
 */

import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { requireClusterRecord } from "../adapters/aws/recordStore.ts";
import { findBootScriptBlocker } from "../adapters/machine/bootScript.ts";
import { loadCachedApprovedState, loadMachineIdentity } from "../adapters/machine/desiredState.ts";
import { recordEvent } from "../adapters/machine/eventSpool.ts";
import { readFileIfExists, writeFileDurably } from "../adapters/os/files.ts";
import { paths } from "../adapters/os/paths.ts";
import { runProgram } from "../adapters/os/process.ts";
import { findWindowStart } from "../decisions/rollout/maintenanceWindow.ts";
import { findRestartBlocker } from "./reboot.ts";
import { readReplacementRequest } from "./replaceMachine.ts";
import { withUpdateLock, type UpdateBlocked } from "./updateLock.ts";

/** apt is never killed halfway: the command's own timeout ends first, and leaves it running. */
const aptTimeoutSeconds = 86_400;

/** A download of package lists is safe to kill, and the other members wait for it. */
const packageListsTimeoutSeconds = 600;

/** Whether the maintenance window is open, and this machine has not run apt in it yet. */
export async function isOsUpdateDue({ maintenanceWindow }: MemberConfig): Promise<boolean> {
  const start = maintenanceWindow && findWindowStart(maintenanceWindow, Date.now());
  return start !== undefined && Number((await readFileIfExists(paths.osUpdatedAt)) ?? 0) < start;
}

/** Whether every list was fetched. By default, apt only warns of an unreachable mirror. */
async function fetchPackageLists(): Promise<boolean> {
  // The lock waits for a download by apt's other timer, which would make this one fail.
  const args = ["--no-fork", paths.aptDailyLock, paths.aptGet, "update", "--error-on=any"];
  const { code } = await runProgram("flock", args, { timeoutSeconds: packageListsTimeoutSeconds });
  return code === 0;
}

/** Whether the updates were installed. apt's script exits with 0 after a failure too. */
async function installUpdates(): Promise<boolean> {
  // Only a new stamp shows a success, and with one from today the script would do nothing.
  await rm(paths.aptUpgradeStamp, { force: true });
  await runProgram(paths.aptDaily, ["install"], { timeoutSeconds: aptTimeoutSeconds });
  return existsSync(paths.aptUpgradeStamp);
}

async function runApt(): Promise<void> {
  const isFetched = await fetchPackageLists();
  // One unreachable repository must not hold back the updates from the others.
  const isInstalled = await installUpdates();
  if (isFetched && isInstalled) {
    await rm(paths.osUpdateFailure, { force: true });
    return;
  }
  const cause = isFetched
    ? "`sudo unattended-upgrade --dry-run -v` says why"
    : "the package lists could not be fetched, and `sudo apt-get update` says why";
  const failure = `Debian's updates have failed: ${cause}`;
  recordEvent("machine", failure);
  await writeFileDurably(paths.osUpdateFailure, cause);
  throw new Error(failure);
}

/** Installs the updates if they are due and it is this member's turn. */
export async function updateOsIfAllowed(): Promise<{ readonly kind: "done" } | UpdateBlocked> {
  const machine = await loadMachineIdentity();
  const { config } = await loadCachedApprovedState(machine);
  if (config.maintenanceWindow === undefined) {
    await runApt();
    return { kind: "done" };
  }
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
