/** Compacts revisions whose retention has ended, as cluster/retention.ts decides. */

import { uptime } from "node:os";
import { z } from "zod";

import type { EtcdEndpoint } from "../adapters/etcd/client.ts";
import { readCompactionState } from "../adapters/etcd/metrics.ts";
import { loadCachedApprovedState, type Machine } from "../adapters/machine/desiredState.ts";
import { writeFileDurably } from "../adapters/os/files.ts";
import { logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import type { MemberStatus } from "../cluster/memberList.ts";
import {
  addRevisionSample,
  findExpiredRevision,
  parseRetention,
  type RevisionSample,
} from "../cluster/retention.ts";
import { hasCorruptAlarm } from "../decisions/consistency/alarms.ts";
import { findSafeRevision } from "./safeCompaction.ts";
import { readStateFile } from "./upkeepState.ts";

const samplesSchema = z.array(z.object({ revision: z.coerce.bigint(), at: z.number() }));

/** Saves the samples, so that a restart of the agent does not begin the retention anew. */
async function saveSamples(samples: readonly RevisionSample[]): Promise<void> {
  const saved = samples.map(({ revision, at }) => ({ revision: String(revision), at }));
  await writeFileDurably(paths.revisionSamples, `${JSON.stringify(saved)}\n`, { mode: 0o644 });
}

export class PeriodicCompactor {
  readonly #machine: Machine;
  #samples: readonly RevisionSample[] | undefined;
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
    const at = 1000 * uptime();
    const before = this.#samples ?? (await readStateFile(paths.revisionSamples, samplesSchema, []));
    this.#samples = addRevisionSample(before, { revision, at }, retention);
    if (this.#samples.at(-1) !== before.at(-1)) await saveSamples(this.#samples);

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
