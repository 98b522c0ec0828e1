/** Finds the alarm of `migrate out` in a snapshot, where etcd stores it with the keys. */

import { moveAlarmMemberId } from "../../../../components/contract/api/moveAlarm.ts";
import { BboltReader, readBucketItems } from "./bbolt.ts";
import type { BboltKeyValue } from "./bboltWriter.ts";
import { readVarintFields } from "./wal/wireFormat.ts";

/** The key of an alarm is an `etcdserverpb.AlarmMember`, whose first field is the member's id. */
export const isMoveAlarmItem = ({ key }: BboltKeyValue): boolean =>
  readVarintFields(key, 1)[0]?.toString(16) === moveAlarmMemberId;

export async function hasMoveAlarm(file: string): Promise<boolean> {
  const alarms = await BboltReader.with(file, (bolt) => readBucketItems(bolt, "alarm"));
  return alarms.some(isMoveAlarmItem);
}
