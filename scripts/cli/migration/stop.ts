/**
 * Makes an etcd read-only, all members at once, by its alarm CORRUPT: from then on it refuses every write, deletions and the end of leases
 * included, and goes on answering reads (tried on 3.5, 3.6 and 3.7). NOSPACE would let deletions pass.
 */

import type { Etcd } from "./etcd.ts";

/**
 * The id that the alarm is raised with, the letters "moved". No member has it, because none is corrupt. Our agents leave this one alone (`movedAway`
 * in scripts/agent/decisions/alarms.ts).
 */
const alarm = { memberID: BigInt("0x6d6f766564").toString(), alarm: "Corrupt" } as const;

/** Stops all writes. */
export async function stopWrites(etcd: Etcd): Promise<void> {
  await etcd.ask(async (client) => client.maintenance.alarm({ action: "Activate", ...alarm }));
}

/** Allows writes again, even after the move was aborted. */
export async function allowWrites(etcd: Etcd): Promise<void> {
  try {
    await etcd.ask(
      async (client) => client.maintenance.alarm({ action: "Deactivate", ...alarm }),
      AbortSignal.timeout(30_000),
    );
  } catch (cause) {
    throw new Error(
      "the old etcd does not answer, and may still refuse writes: run `etcdctl alarm disarm` there",
      { cause },
    );
  }
}

/** Whether an earlier run has stopped the writes. */
export async function isStopped(etcd: Etcd): Promise<boolean> {
  const { alarms } = await etcd.ask(async (client) => client.maintenance.alarm({ action: "Get" }));
  return alarms.some(({ memberID }) => memberID === alarm.memberID);
}
