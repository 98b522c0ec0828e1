/** Checks once a minute whether OS updates are due, and whether one requires a reboot. */

import { existsSync } from "node:fs";

import { agentBinaryPath } from "../../../components/contract/names/machinePaths.ts";
import { configureAptTimer } from "../adapters/machine/aptTimer.ts";
import { loadCachedApprovedState, type Machine } from "../adapters/machine/desiredState.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { runOrThrow } from "../adapters/os/process.ts";
import { recordEventIfChanged } from "../adapters/machine/eventSpool.ts";
import { findWindowStart } from "../decisions/rollout/maintenanceWindow.ts";

/** apt and unattended-upgrades hold this lock for their whole run. */
const aptLockPath = "/var/lib/dpkg/lock-frontend";

/** Whether a process holds a lock on a file. Trying to take the lock could make apt fail. */
export async function isFileLocked(file: string): Promise<boolean> {
  const args = ["--noheadings", "--raw", "--notruncate", "--output", "PATH"];
  return (await runOrThrow("lslocks", args, { timeoutSeconds: 30 })).split("\n").includes(file);
}

export function createOsUpdateTick(machine: Machine): () => Promise<void> {
  let lastMessage = "";
  let lastUpdate: string | undefined;
  let isFirstTick = true;
  return async () => {
    if (!isFirstTick && existsSync(paths.rebootRequired)) {
      await recordEventIfChanged("reboot", ["machine", "an update asks for a reboot"]);
      const message = await attemptReboot(machine).catch(describeError);
      if (message !== lastMessage) logLine(`an update asks for a reboot: ${message}`);
      lastMessage = message;
    }
    isFirstTick = false;
    const update = await attemptOsUpdate(machine).catch(describeError);
    if (update !== undefined && update !== lastUpdate) logLine(`Debian's updates: ${update}`);
    lastUpdate = update;
  };
}

/**
 * Runs `os-update` if it is due. It gets a unit of its own, so that a restart of the agent ends
 * neither apt nor the renewal of the update lock.
 */
async function attemptOsUpdate(machine: Machine): Promise<string | undefined> {
  await configureAptTimer();
  const { config } = await loadCachedApprovedState(machine);
  if (config.maintenanceWindow === undefined) return undefined;
  // Imported lazily, to keep the agent's memory small.
  const { isOsUpdateDue } = await import("../rollout/osUpdate.ts");
  if (!(await isOsUpdateDue(config))) return undefined;
  const unit = ["--unit=etcd-os-update", "--property=KillMode=process", "--collect"];
  const args = [...unit, "--quiet", "--pipe", "--wait", agentBinaryPath, "os-update"];
  return (await runOrThrow("systemd-run", args, { timeoutSeconds: 960 })).trim();
}

/** Runs `reboot` in a child process, so that the memory it takes is freed afterwards. */
async function attemptReboot(machine: Machine): Promise<string> {
  const { config } = await loadCachedApprovedState(machine);
  if (config.rebootForUpdates !== true) return "the setting rebootForUpdates is off";
  if (findWindowStart(config.maintenanceWindow, Date.now()) === undefined) {
    return "waiting for the maintenance window";
  }
  // A package may request the reboot while apt is still installing other packages.
  if (await isFileLocked(aptLockPath)) return "waiting for apt to finish";
  const [, program = ""] = process.argv;
  return (await runOrThrow(process.execPath, [program, "reboot"], { timeoutSeconds: 240 })).trim();
}
