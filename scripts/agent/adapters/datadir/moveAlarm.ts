/** Finds and removes the alarm of `migrate out` in a snapshot, where etcd stores it with the keys. */

import { rename } from "node:fs/promises";

import { moveAlarmMemberId } from "../../../../components/contract/api/moveAlarm.ts";
import { BboltReader } from "./bbolt.ts";
import { writeBboltDatabase, type BboltKeyValue, type SortedKeyValues } from "./bboltWriter.ts";
import { appendSnapshotHash } from "./snapshotFile.ts";
import { readVarintFields } from "./wal/protobuf.ts";

/** The key of an alarm is an `etcdserverpb.AlarmMember`, whose first field is the member's id. */
const isMoveAlarmItem = ({ key }: BboltKeyValue): boolean =>
  readVarintFields(key, 1)[0]?.toString(16) === moveAlarmMemberId;

async function readAlarmItems(bolt: BboltReader): Promise<BboltKeyValue[]> {
  return (await (await bolt.bucket("alarm"))?.items()) ?? [];
}

export async function hasMoveAlarm(file: string): Promise<boolean> {
  return (await BboltReader.with(file, readAlarmItems)).some(isMoveAlarmItem);
}

/**
 * Rewrites another cluster's snapshot without that alarm, if it has it. The alarm was meant for
 * that cluster alone.
 */
export async function removeMoveAlarm<Snapshot extends { file: string; sha256: string }>(
  snapshot: Snapshot,
  log: (line: string) => void,
): Promise<Snapshot> {
  const { file } = snapshot;
  if (!(await hasMoveAlarm(file))) return snapshot;
  log(
    "`migrate out` had made the other cluster read-only, so another etcd may have newer data. The copy accepts writes",
  );
  const rewritten = `${file}.writable`;
  await BboltReader.with(file, async (bolt) => {
    const buckets = new Map<string, SortedKeyValues>();
    for (const name of await bolt.names()) {
      buckets.set(name, (await bolt.bucket(name))?.from(Buffer.of()) ?? []);
    }
    const others = (await readAlarmItems(bolt)).filter((item) => !isMoveAlarmItem(item));
    await writeBboltDatabase(rewritten, buckets.set("alarm", others));
  });
  await rename(rewritten, file);
  return { ...snapshot, sha256: await appendSnapshotHash(file) };
}
