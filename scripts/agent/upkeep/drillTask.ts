/** Runs the restore drill that is due, and keeps its results in upkeep's state. */

import { withEtcdClient, type EtcdEndpoint } from "../adapters/etcd/client.ts";
import { recordEvent } from "../adapters/machine/eventSpool.ts";
import { removeWorkFolder } from "../adapters/volume/scratch.ts";
import { formatDrillResult, type DrillResult } from "../decisions/backup/drill.ts";
import { confirmedGeneration, shouldRunDrill } from "../decisions/upkeep/upkeepPlan.ts";
import { readTlsIfInstalled, type UpkeepObservation } from "./observe.ts";
import { updateDrillTimes } from "./retention.ts";
import { writeUpkeepState, type UpkeepState } from "./upkeepState.ts";

const drillCallTimeoutMs = 120_000;

/** The state of an upkeep run, which its other tasks change meanwhile. */
interface RunState {
  readonly read: () => UpkeepState;
  readonly remember: (changes: Partial<UpkeepState>) => void;
}

/** Returns the result in words; undefined if no drill was due. */
export async function drillIfDue(
  view: UpkeepObservation,
  { read, remember }: RunState,
): Promise<string | undefined> {
  // Delete the files of an interrupted drill. That is safe, as only one run exists at a time.
  await removeWorkFolder("drill");
  const { config, machine } = view;
  const generation = confirmedGeneration(view);
  const tls = await readTlsIfInstalled();
  if (!shouldRunDrill(view, read()) || generation === undefined || tls === undefined) {
    return undefined;
  }
  remember(await updateDrillTimes(view, read()));
  const { drilled: last, drillTimes, thinned } = read();
  const earlier = { last, failedAt: drillTimes?.failedAt, provenRank: thinned?.proven };
  const keep = async (drilled: DrillResult): Promise<void> => {
    remember({ drill: { ...formatDrillResult(drilled), by: machine.member }, drilled });
    await writeUpkeepState(read());
  };
  const noteMismatch = async (): Promise<void> => {
    remember({ drillTimes: drillTimes && { ...drillTimes, failedAt: Date.now() } });
    remember(await updateDrillTimes(view, read()));
    await writeUpkeepState(read());
  };
  // Imported lazily, to keep the agent's memory small.
  const { drillBackupAndLog } = await import("../archive/drill.ts");
  const roster = view.members.map(({ name }) => name);
  const runDrill = (etcd: EtcdEndpoint): Promise<DrillResult> =>
    drillBackupAndLog(
      { machine, config, etcd, generation, noteMismatch, ...earlier },
      roster,
      keep,
    );
  const drilled = await withEtcdClient(config.address, drillCallTimeoutMs, runDrill, tls);
  await keep(drilled);
  remember(await updateDrillTimes(view, read()));
  const { ok, said } = formatDrillResult(drilled);
  if (!ok) recordEvent("alarm", "a restore drill has failed");
  return said;
}
