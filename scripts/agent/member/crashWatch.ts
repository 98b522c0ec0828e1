/** Turns the exits of etcd that nobody has asked for into events. */

import { raiseLossNotice } from "../adapters/aws/lossNoticeStore.ts";
import {
  listCrashedRuns,
  readCrashHistory,
  readRunOutput,
  writeCrashHistory,
} from "../adapters/machine/crashes.ts";
import { recordEvent } from "../adapters/machine/eventSpool.ts";
import type { EtcdServiceWatch } from "../adapters/os/systemd.ts";
import { readVolumeMarker } from "../adapters/volume/filesystem.ts";
import { addCrash, noCrashes, chooseStableUptimeMs } from "../cluster/crashHistory.ts";
import { describeVanishedKeys } from "../decisions/recovery/lossNotices.ts";
import type { Machine } from "../adapters/machine/desiredState.ts";
import { findFatalLine, hasEndedByRemoval } from "../cluster/fatalLine.ts";

export function createCrashTick(machine: Machine, service: EtcdServiceWatch): () => Promise<void> {
  let seen = { unit: "", since: 0, looks: 0, isStable: false };
  return async () => {
    const { state, pid, restarts } = await service.look();
    const unit = [state, pid, restarts].join();
    if (unit !== seen.unit) seen = { unit, since: performance.now(), looks: 0, isStable: false };
    // Read the journal twice after each change of the unit, because the journal may lag.
    if (seen.looks < 2) {
      await recordNewCrashes(machine);
      seen.looks += 1;
    } else if (state === "active" && !seen.isStable) {
      if (performance.now() - seen.since < chooseStableUptimeMs(restarts)) return;
      await writeCrashHistory({ ...noCrashes, lastRun: (await readCrashHistory()).lastRun });
      seen.isStable = true;
    }
  };
}

async function recordNewCrashes(machine: Machine): Promise<void> {
  for (const { id, end, at } of await listCrashedRuns((await readCrashHistory()).lastRun)) {
    const output = await readRunOutput(id);
    if (hasEndedByRemoval(output)) {
      await writeCrashHistory({ ...noCrashes, lastRun: id });
      continue;
    }
    const fatal = findFatalLine(output);
    if (fatal?.vanishedRevision !== undefined)
      await noteVanishedKeys(machine, fatal.vanishedRevision);
    const crash = { cause: fatal?.text ?? end, isApplying: fatal?.isApplying === true };
    const { history, event } = addCrash(await readCrashHistory(), crash);
    if (event !== undefined) recordEvent("crash", event, at);
    await writeCrashHistory({ ...history, lastRun: id });
  }
}

/** Leaves a notice, from which upkeep raises the alarm. */
async function noteVanishedKeys(machine: Machine, revision: number): Promise<void> {
  const generation = (await readVolumeMarker())?.generation ?? 1;
  const id = { member: machine.member, at: Date.now(), generation, hasVanishedKeys: true };
  await raiseLossNotice(machine.bucket, id, describeVanishedKeys(revision));
}
