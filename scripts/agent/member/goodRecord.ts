/** Remembers a known good cluster record, and restores it. */

import { readLastGoodRecord, writeLastGoodRecord } from "../adapters/machine/goodRecord.ts";
import type { ClusterRecord, RecordReadResult } from "../cluster/record.ts";
import type { VolumeContents } from "../cluster/volumeMarker.ts";
import type { AgentFacts, LiveEtcdFacts } from "../decisions/facts.ts";
import { canCheckRecord, checkRecord } from "../decisions/member/recordCheck.ts";

/**
 * Keeps the last cluster record that matched this machine's data while a quorum confirmed it, so
 * that it can be restored if a member overwrites the record.
 */
export class LastGoodRecordKeeper {
  /** The last good record; undefined until read from the volume, null if the volume has none. */
  #last: ClusterRecord | null | undefined;

  /** Saves the cluster record if it matches the data; otherwise returns the last one that did. */
  async update(
    disk: VolumeContents,
    record: RecordReadResult,
    live: LiveEtcdFacts,
  ): Promise<Pick<AgentFacts, "lastGood">> {
    if (disk.kind !== "data" || !canCheckRecord(record, live)) return {};
    this.#last ??= (await readLastGoodRecord(disk.marker)) ?? null;
    const { good, lastGood } = checkRecord(disk.marker, record, this.#last ?? undefined, live);
    if (good !== undefined && good.nonce !== lastGood?.nonce) {
      try {
        await writeLastGoodRecord(good);
        this.#last = good;
      } catch {
        // On a full volume the previous record stays; the next check tries again.
      }
    }
    return good === undefined && lastGood !== undefined ? { lastGood } : {};
  }
}
