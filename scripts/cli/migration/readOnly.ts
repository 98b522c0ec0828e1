/**
 * Makes a whole etcd cluster read-only by raising its CORRUPT alarm: it then refuses every write,
 * including deletions and lease expiry, and keeps serving reads (3.4 to 3.7). NOSPACE would let
 * deletions pass.
 */

import { moveAlarmMemberId } from "../../../components/contract/api/moveAlarm.ts";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import type { FailoverEtcdClient } from "./failoverClient.ts";

/** Our agents recognize the alarm's member id, and leave the alarm raised. */
const readOnlyAlarm = {
  memberID: BigInt(`0x${moveAlarmMemberId}`).toString(),
  alarm: "Corrupt",
} as const;

export async function makeEtcdReadOnly(etcd: FailoverEtcdClient): Promise<void> {
  await etcd.ask(async (client) =>
    client.maintenance.alarm({ action: "Activate", ...readOnlyAlarm }),
  );
}

/** Disarms the alarm, with a timeout of its own so that it also works after Ctrl-C. */
export async function makeEtcdWritable(etcd: FailoverEtcdClient): Promise<void> {
  try {
    await etcd.ask(
      async (client) => client.maintenance.alarm({ action: "Deactivate", ...readOnlyAlarm }),
      AbortSignal.timeout(30_000),
    );
  } catch (cause) {
    throw new Error(
      `the old etcd may still refuse writes (${errorMessage(cause)}): run \`etcdctl alarm disarm\` there`,
      { cause },
    );
  }
}

/**
 * Throws if the user may not raise alarms. It disarms an alarm that is never raised, which needs
 * the same permission and changes nothing.
 */
export async function probeAlarmPermission(etcd: FailoverEtcdClient): Promise<void> {
  const never = { ...readOnlyAlarm, alarm: "Nospace" } as const;
  await etcd.ask(async (client) => client.maintenance.alarm({ action: "Deactivate", ...never }));
}

/** `moved` is the CORRUPT alarm that a migration raises to make its source read-only. */
export type EtcdAlarmKind = "NOSPACE" | "CORRUPT" | "moved";

/** @param memberId in decimal */
export function classifyEtcdAlarm(memberId: string, type: string): EtcdAlarmKind {
  if (memberId === readOnlyAlarm.memberID) return "moved";
  return type === "Corrupt" ? "CORRUPT" : "NOSPACE";
}

export async function listRaisedEtcdAlarms(etcd: FailoverEtcdClient): Promise<EtcdAlarmKind[]> {
  const { alarms } = await etcd.ask(async (client) => client.maintenance.alarm({ action: "Get" }));
  return alarms.map(({ memberID, alarm }) => classifyEtcdAlarm(memberID, alarm));
}
