/** Compacts revisions whose retention has ended, as cluster/retention.ts decides. */

import type { EtcdEndpoint } from "../adapters/etcd/client.ts";
import { readCompactionState } from "../adapters/etcd/metrics.ts";
import { loadCachedApprovedState, type Machine } from "../adapters/machine/desiredState.ts";
import { logLine } from "../adapters/os/log.ts";
import type { MemberStatus } from "../cluster/memberList.ts";
import { parseRetentionMs, trackRetention, type RevisionSample } from "../cluster/retention.ts";
import { hasCorruptAlarm } from "../decisions/consistency/alarms.ts";
import { findSafeRevision } from "./safeCompaction.ts";

export class PeriodicCompactor {
  readonly #machine: Machine;
  #samples: readonly RevisionSample[] = [];
  #handledRevision: bigint | undefined;

  constructor(machine: Machine) {
    this.#machine = machine;
  }

  /** Takes note of this member's revision, and compacts if it leads and a retention has ended. */
  async round(etcd: EtcdEndpoint, status: MemberStatus): Promise<void> {
    const { id, leader, revision } = status;
    const { config } = await loadCachedApprovedState(this.#machine);
    const retentionMs = parseRetentionMs(config.etcd.environment);
    if (retentionMs === undefined) return;
    const now = { revision, at: performance.now() };
    const { samples, expired } = trackRetention(this.#samples, now, retentionMs);
    this.#samples = samples;
    if (leader !== id || expired === undefined || expired === this.#handledRevision) return;
    // etcd refuses a compaction under this alarm, which stays for good after `migrate out`.
    if (hasCorruptAlarm(status)) return;

    const { compactRevision } = await readCompactionState(config.address);
    const safe = await findSafeRevision(expired, { after: compactRevision, upTo: expired });
    if (safe !== undefined) {
      await etcd.startCompaction(safe);
      logLine(`compacting up to revision ${safe}, whose retention has ended`);
    }
    this.#handledRevision = expired;
  }
}
