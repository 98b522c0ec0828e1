/** Looks once a minute whether an update has asked for a reboot. */

import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

import { lastApproved, type Machine } from "../adapters/machine/desiredState.ts";
import { reasonOf, say } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { must } from "../adapters/os/process.ts";
import { noteChange } from "../adapters/machine/eventSpool.ts";

/** Never throws. */
export async function watchForReboot(machine: Machine): Promise<never> {
  let said = "";
  for (;;) {
    await sleep(60_000);
    if (!existsSync(paths.rebootRequired)) continue;
    await noteChange("reboot", ["machine", "an update asks for a reboot"]);
    const words = await attempt(machine).catch(reasonOf);
    if (words !== said) say(`an update asks for a reboot: ${words}`);
    said = words;
  }
}

/** In a separate process, so that the memory it takes is given back. */
async function attempt(machine: Machine): Promise<string> {
  const { config } = await lastApproved(machine);
  if (config.rebootForUpdates !== true) return "the setting rebootForUpdates is off";
  const [, program = ""] = process.argv;
  return (await must(process.execPath, [program, "reboot"], { timeoutSeconds: 240 })).trim();
}
