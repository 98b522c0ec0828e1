/** Compacts revisions whose retention has ended, as cluster/retention.ts decides. */

import { readFile } from "node:fs/promises";
import { uptime } from "node:os";
import { z } from "zod";

import type { EtcdEndpoint } from "../adapters/etcd/client.ts";
import { readCompactionState } from "../adapters/etcd/metrics.ts";
import { loadCachedApprovedState, type Machine } from "../adapters/machine/desiredState.ts";
import { writeFileDurably } from "../adapters/os/files.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import type { MemberStatus } from "../cluster/memberList.ts";
import {
  extendRevisionHistory,
  findExpiredRevision,
  parseRetention,
  type Retention,
  type RevisionHistory,
} from "../cluster/retention.ts";
import { hasCorruptAlarm } from "../decisions/consistency/alarms.ts";
import { findSafeRevision } from "./safeCompaction.ts";
import { readStateFile } from "./upkeepState.ts";

/** A reboot takes up to this much from the age of the samples. */
const saveEveryMs = 60_000;

const historySchema = z
  .object({
    clusterId: z.string(),
    bootId: z.string(),
    uptimeMs: z.number(),
    clockMs: z.number(),
    samples: z.array(z.object({ revision: z.coerce.bigint(), at: z.number() })),
  })
  .optional();

/** A failure is only logged, because a member whose volume is full has to go on compacting. */
async function saveHistory(history: RevisionHistory): Promise<void> {
  const samples = history.samples.map(({ revision, at }) => ({ revision: String(revision), at }));
  try {
    await writeFileDurably(paths.revisionSamples, `${JSON.stringify({ ...history, samples })}\n`);
  } catch (error) {
    logLine(`cannot save the ages of the revisions: ${describeError(error)}`);
  }
}

export class PeriodicCompactor {
  readonly #machine: Machine;
  #history: RevisionHistory | undefined;
  #savedAtUptimeMs = -Infinity;
  #handledRevision: bigint | undefined;

  constructor(machine: Machine) {
    this.#machine = machine;
  }

  /** Takes note of this member's revision, and compacts if a retention has ended. */
  async round(etcd: EtcdEndpoint, status: MemberStatus): Promise<void> {
    const { id, leader, isLearner } = status;
    const { config } = await loadCachedApprovedState(this.#machine);
    const retention = parseRetention(config.etcd.environment);
    if (retention === undefined) return;
    const history = await this.#recordRevision(status, retention);

    const expired = findExpiredRevision(history, retention, leader === id);
    if (expired === undefined || expired === this.#handledRevision) return;
    if (leader === undefined || isLearner) return;
    // etcd refuses a compaction under this alarm, which stays for good after `migrate out`.
    if (hasCorruptAlarm(status)) return;

    const { compactRevision } = await readCompactionState(config.address);
    const range = { after: compactRevision, upTo: expired };
    const safe = await findSafeRevision(config.address, expired, range);
    if (safe !== undefined) {
      await etcd.startCompaction(safe);
      logLine(`compacting up to revision ${safe}, whose retention has ended`);
    }
    this.#handledRevision = expired;
  }

  async #recordRevision(
    { revision, clusterId }: MemberStatus,
    retention: Retention,
  ): Promise<RevisionHistory> {
    const before =
      this.#history ?? (await readStateFile(paths.revisionSamples, historySchema, undefined));
    const bootId = this.#history?.bootId ?? (await readFile(paths.bootId, "utf8")).trim();
    const uptimeMs = Math.round(1000 * uptime());
    const now = { revision, clusterId, bootId, uptimeMs };
    this.#history = extendRevisionHistory(before, now, retention);
    if (uptimeMs - this.#savedAtUptimeMs >= saveEveryMs) {
      this.#savedAtUptimeMs = uptimeMs;
      await saveHistory(this.#history);
    }
    return this.#history;
  }
}
