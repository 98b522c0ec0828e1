/** Searches etcd's log for writes of clients. */

import { agentKeyPrefix } from "../../../../../components/contract/api/migrationData.ts";
import { WalTailReader } from "./follow.ts";
import { parseRaftEntry, walRecordTypes } from "./protobuf.ts";
import { parseEntryRequest } from "./request.ts";

/**
 * Whether an entry after `index` may put or delete a key outside the agents' own prefix. It is also
 * true if the log no longer reaches back that far.
 */
export async function hasClientWritesAfter(folder: string, index: bigint): Promise<boolean> {
  const log = await WalTailReader.at(folder, index + 1n);
  try {
    if (log.before > index) return true;
    for (let record = await log.next(); record !== undefined; record = await log.next()) {
      const entry = record.type === walRecordTypes.entry ? parseRaftEntry(record.data) : undefined;
      const effects =
        entry !== undefined && entry.index > index ? parseEntryRequest(entry).effects : [];
      if (effects.some((each) => "key" in each && !each.key.startsWith(agentKeyPrefix)))
        return true;
    }
    return false;
  } finally {
    await log.close();
  }
}
