/** Decides whether to restart an etcd that runs but does not answer. */

import { isNeededForQuorum } from "../rollout/rollingUpdate.ts";

/** Seconds between two probes, and the number of timeouts in a row before a restart. */
export const frozenEtcdProbePolicy = { everySeconds: 7, timeouts: 7 } as const;

/** The counters of etcd's process at a probe that timed out while the volume answered. */
export interface TimedOutProbe {
  readonly pid: number;
  /** Processor time so far, in hundredths of a second. */
  readonly cpuTicks: number;
  /** Pages read from disk so far. */
  readonly majorFaults: number;
}

export interface FrozenEtcdFacts {
  /** Consecutive timeouts, oldest first. They are counted, not timed: the agent may pause too. */
  readonly timeouts: readonly TimedOutProbe[];
  /** Whether the etcd process has finished starting. */
  readonly isReady: boolean;
  readonly isDefragmenting: boolean;
  /** Other members that have answered a linearizable read just now. */
  readonly serving: number;
  readonly voters: number;
}

/** CPU ticks per probe interval above which etcd counts as busy: a tenth of a core. */
const busyCpuTicks = 100;

/** Restarts etcd only if waiting would not help, and the restart cannot cost the quorum. */
export function shouldRestartEtcd(facts: FrozenEtcdFacts): boolean {
  const { timeouts, isReady, isDefragmenting, serving, voters } = facts;
  const [first, last] = [timeouts.at(-frozenEtcdProbePolicy.timeouts), timeouts.at(-1)];
  if (first === undefined || first.pid !== last?.pid) return false;
  const ticks = last.cpuTicks - first.cpuTicks;
  // Page faults mean that etcd is still reading its database, however slowly.
  if (last.majorFaults > first.majorFaults) return false;
  // A process that gets no CPU time makes no progress and does not vote, so a restart is safe.
  if (ticks === 0) return true;
  if (!isReady || isDefragmenting || ticks > busyCpuTicks * (frozenEtcdProbePolicy.timeouts - 1))
    return false;
  // A deadlocked etcd may still vote, so leave it running if the quorum depends on it.
  return !isNeededForQuorum(serving, voters);
}
