/**
 * Makes an etcd read-only, all members at once, by its alarm CORRUPT: from then on it refuses every write, deletions and the end of leases
 * included, and goes on answering reads (3.4 to 3.7). NOSPACE would let deletions pass.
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

/** Throws if the user may not stop the writes. It disarms an alarm that is never raised, which takes the same rights and changes nothing. */
export async function tryRightToStop(etcd: Etcd): Promise<void> {
  const never = { ...alarm, alarm: "Nospace" } as const;
  await etcd.ask(async (client) => client.maintenance.alarm({ action: "Deactivate", ...never }));
}

/** An alarm of etcd's own, or that of a move. */
export type Alarm = "NOSPACE" | "CORRUPT" | "moved";

/** The alarms that are raised. */
export async function alarmsOf(etcd: Etcd): Promise<Alarm[]> {
  const { alarms } = await etcd.ask(async (client) => client.maintenance.alarm({ action: "Get" }));
  return alarms.map(({ memberID, alarm: kind }) =>
    memberID === alarm.memberID ? "moved" : kind === "Corrupt" ? "CORRUPT" : "NOSPACE",
  );
}
