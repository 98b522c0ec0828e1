/** Approves a desired state, and records which settings that changes. */

import {
  approveDesiredState,
  loadCachedApprovedState,
  type DesiredState,
  type Machine,
} from "../adapters/machine/desiredState.ts";
import { recordEvent } from "../adapters/machine/eventSpool.ts";
import { readFileIfExists } from "../adapters/os/files.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { describeSettingChanges } from "../decisions/rollout/settingChanges.ts";

/** The events precede the change's effects, so they also name a setting that etcd cannot start with. */
export async function approveStateIfNew(machine: Machine, desired: DesiredState): Promise<void> {
  if ((await readFileIfExists(paths.approved))?.trim() === desired.sha256) return;
  const texts = await loadCachedApprovedState(machine)
    .then(({ config }) => describeSettingChanges(config, desired.config))
    .catch((error: unknown) => {
      logLine(`cannot read the desired state that was approved before: ${describeError(error)}`);
      return ["changes its settings, but cannot read the earlier ones"];
    });
  await approveDesiredState(machine, desired);
  for (const text of texts) recordEvent("change", text);
}
