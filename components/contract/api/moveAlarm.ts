/** The CORRUPT alarm with which a move makes the etcd that it has left read-only. */

/** The alarm's member id, in hex. It spells "moved" in ASCII, and belongs to no real member. */
export const moveAlarmMemberId = "6d6f766564";

const moveAlarmPattern = new RegExp(
  `memberID:${BigInt(`0x${moveAlarmMemberId}`)}\\s+alarm:CORRUPT`,
);

/** Whether one of the errors in etcd's status, which are in protobuf's text format, is this alarm. */
export const isMoveAlarm = (error: string): boolean => moveAlarmPattern.test(error);

/** Whether a member's `health` names no other CORRUPT alarm than this, so that nothing is damaged. */
export function isOnlyMovedOut(health: string): boolean {
  const alarms = health.split("; ").filter((error) => error.includes("alarm:CORRUPT"));
  return alarms.length > 0 && alarms.every(isMoveAlarm);
}
