/**
 * Prepares a log for etcd 3.7. At its start etcd replays the entries after its last snapshot, and
 * 3.7 panics at the v2 requests that 3.5 has written. A quiet cluster keeps them for months.
 */

import { maxSnapshotCount } from "../../../components/contract/limits/memory.ts";
import { isOperationalError, withRetries } from "../../../components/contract/util/retry.ts";
import {
  parseRaftEntry,
  parseSnapshotRecord,
  walRecordTypes,
} from "../adapters/datadir/wal/protobuf.ts";
import { walkWalRecords } from "../adapters/datadir/wal/records.ts";
import { isV2Request } from "../adapters/datadir/wal/request.ts";
import { withEtcdClient } from "../adapters/etcd/client.ts";
import { logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";

const concurrentRequests = 50;

/** Whether the log in a folder has a v2 request after its last snapshot. */
async function wouldReplayV2Requests(folder: string): Promise<boolean> {
  const last = { request: 0n, snapshot: 0n };
  await walkWalRecords(folder, ({ type, data }) => {
    if (type === walRecordTypes.snapshot) last.snapshot = parseSnapshotRecord(data).index;
    const entry = type === walRecordTypes.entry ? parseRaftEntry(data) : undefined;
    if (entry !== undefined && isV2Request(entry)) last.request = entry.index;
  });
  return last.request > last.snapshot;
}

/**
 * Makes etcd take a snapshot if its log still has v2 requests. etcd has no API for that, so this
 * lists the alarms often enough: each call adds a log entry and changes nothing.
 */
export async function snapshotPastV2Requests(address: string): Promise<void> {
  if (!(await wouldReplayV2Requests(paths.writeAheadLog))) return;
  logLine("making etcd take a snapshot: its log has entries of 3.5, which 3.7 cannot replay");
  await withEtcdClient(address, 10_000, async (etcd) => {
    for (let sent = 0; sent <= maxSnapshotCount; sent += concurrentRequests) {
      await Promise.all(Array.from({ length: concurrentRequests }, () => etcd.alarms()));
    }
  });
  await withRetries({ timeoutSeconds: 30, isTransient: isOperationalError }, async () => {
    if (await wouldReplayV2Requests(paths.writeAheadLog)) {
      throw new Error("etcd has taken no snapshot, and 3.7 could not replay its log");
    }
  });
}
