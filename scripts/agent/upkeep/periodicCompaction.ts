/** Compacts revisions whose retention has ended, as cluster/retention.ts decides. */

import type { EtcdEndpoint } from "../adapters/etcd/client.ts";
import { readCompactionState } from "../adapters/etcd/metrics.ts";
import { loadCachedApprovedState, type Machine } from "../adapters/machine/desiredState.ts";
import { logLine } from "../adapters/os/log.ts";
import type { MemberStatus } from "../cluster/memberList.ts";
import {
  addRevisionSample,
  findExpiredRevision,
  parseRetention,
  type RevisionSample,
} from "../cluster/retention.ts";
import { hasCorruptAlarm } from "../decisions/consistency/alarms.ts";
import { findSafeRevision } from "./safeCompaction.ts";

export class PeriodicCompactor {
  readonly #machine: Machine;
  #samples: readonly RevisionSample[] = [];
  #handledRevision: bigint | undefined;

  constructor(machine: Machine) {
    this.#machine = machine;
  }

  /** Takes note of this member's revision, and compacts if a retention has ended. */
  async round(etcd: EtcdEndpoint, status: MemberStatus): Promise<void> {
    const { id, leader, isLearner, revision } = status;
    const { config } = await loadCachedApprovedState(this.#machine);
    const retention = parseRetention(config.etcd.environment);
    if (retention === undefined) return;
    const at = performance.now();
    this.#samples = addRevisionSample(this.#samples, { revision, at }, retention);
    const expired = findExpiredRevision(this.#samples, at, retention, leader === id);
    if (expired === undefined || expired === this.#handledRevision) return;
    if (leader === undefined || isLearner) return;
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
