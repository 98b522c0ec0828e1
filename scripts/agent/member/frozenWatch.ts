/** Restarts a frozen etcd, without the machine's lock: its holder may be waiting for that etcd. */

import { readFile } from "node:fs/promises";

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { readAgentTls } from "../adapters/etcd/client.ts";
import { isEtcdUnresponsive } from "../adapters/etcd/metrics.ts";
import { readVolumeHangSeconds } from "../adapters/machine/agentState.ts";
import { loadCachedApprovedState, type Machine } from "../adapters/machine/desiredState.ts";
import { recordEvent } from "../adapters/machine/eventSpool.ts";
import { logLine } from "../adapters/os/log.ts";
import { memoizeAsync } from "../adapters/os/memoize.ts";
import { EtcdServiceWatch, killEtcd } from "../adapters/os/systemd.ts";
import { readVolumeMarker } from "../adapters/volume/filesystem.ts";
import {
  frozenEtcdProbePolicy,
  shouldRestartEtcd,
  type TimedOutProbe,
} from "../decisions/member/frozenEtcd.ts";
import { hasDefragmentationFile } from "../upkeep/defragment.ts";
import { readTrustedRecord } from "../upkeep/observe.ts";
import { queryPeerMemberLists } from "../consistency/peers.ts";
import { countVoters } from "../decisions/rollout/rollingUpdate.ts";

export function createFrozenEtcdTick(machine: Machine): () => Promise<void> {
  // The configuration can be cached, because only its immutable fields are used.
  const readConfig = memoizeAsync(async () => (await loadCachedApprovedState(machine)).config);
  let timeouts: TimedOutProbe[] = [];
  return async () => {
    // Empty the list first, so that a probe that throws restarts the count.
    const before = timeouts.splice(0);
    timeouts = await probeEtcd(machine, await readConfig(), before);
  };
}

/** Probes once, and returns the consecutive timeouts so far. */
async function probeEtcd(
  machine: Machine,
  { address, initialMembers }: MemberConfig,
  before: readonly TimedOutProbe[],
): Promise<TimedOutProbe[]> {
  if (!(await isEtcdUnresponsive(address)) || (await readVolumeHangSeconds()) > 0) return [];
  const { pid, state } = await new EtcdServiceWatch().look();
  if (pid === 0) return [];
  const timeouts = [...before, await readProcessCounters(pid)].slice(
    -frozenEtcdProbePolicy.timeouts,
  );
  if (timeouts.length < frozenEtcdProbePolicy.timeouts) return timeouts;
  const roster =
    (await readTrustedRecord(machine, await readVolumeMarker()))?.roster ?? initialMembers;
  const others = roster.map((member) => member.address).filter((each) => each !== address);
  const lists = await queryPeerMemberLists(others, await readAgentTls());
  const facts = {
    timeouts,
    isReady: state === "active",
    isDefragmenting: await hasDefragmentationFile(),
    serving: lists.length,
    voters: countVoters(lists),
  };
  if (!shouldRestartEtcd(facts)) return timeouts;
  // Probe again, because gathering the facts may have taken long.
  if (!(await isEtcdUnresponsive(address)) || (await readVolumeHangSeconds()) > 0) return [];
  const message = "restarting etcd, which has not answered for a minute and makes no progress";
  logLine(message);
  recordEvent("machine", message);
  // systemd restarts the killed etcd, which needs no call to AWS.
  await killEtcd();
  return [];
}

async function readProcessCounters(pid: number): Promise<TimedOutProbe> {
  const text = await readFile(`/proc/${pid}/stat`, "utf8");
  // The fields after the process's name; see proc_pid_stat(5).
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
  const [majorFaults = 0, , userTicks = 0, systemTicks = 0] = fields.slice(9).map(Number);
  return { pid, majorFaults, cpuTicks: userTicks + systemTicks };
}
