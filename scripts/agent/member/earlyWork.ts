/** Starts and ends the work that precedes a roll call, without ever making the main loop wait. */

import { bucketKeys } from "../../../components/contract/names/storage.ts";
import type { Machine } from "../adapters/machine/desiredState.ts";
import { hasEarlySourceStarted, startEarlySource } from "../adapters/volume/earlySource.ts";
import { prefetchSource, removePrefetchedSources } from "../adapters/machine/prefetchedSources.ts";
import { createDedupingLogger, describeError, logLine } from "../adapters/os/log.ts";
import { listMembersWithLostVolume } from "../adapters/volume/ec2Volumes.ts";
import type { ClusterRecord } from "../cluster/record.ts";
import type { AgentAction, AgentFacts } from "../decisions/facts.ts";
import { planEarlyWork, selectSourcesToPrefetch } from "../decisions/recovery/earlySource.ts";
import { isMajorityLost } from "../decisions/recovery/quorumLoss.ts";
import { discardEarlySource } from "../recovery/earlySource.ts";
import { readSourceHash } from "../recovery/source.ts";

/** An election ends sooner, and so does not load EC2's client into a healthy agent. */
const firstPollDelayMs = 1500;

/** The pause between two questions to EC2, or two listings of the sources. */
const choosePollPauseMs = (polls: number): number => (polls < 120 ? 1000 : 10_000);

/** What is known since the quorum was last seen. */
interface Outage {
  polls: number;
  nextPollAt: number;
  /** The generation of which EC2 has reported a majority of the volumes as lost. */
  lostGeneration?: number;
}

export class EarlyWorker {
  readonly #machine: Machine;
  readonly #logFailure = createDedupingLogger();
  #outage: Outage | undefined;
  readonly #triedKeys = new Set<string>();

  constructor(machine: Machine) {
    this.#machine = machine;
  }

  /** Runs in every round. A failure is only logged, because a recovery needs none of this. */
  async advance(facts: AgentFacts, action: AgentAction): Promise<void> {
    const work = planEarlyWork(facts, action);
    if (work === "discard") {
      this.#outage = undefined;
      await Promise.all([discardEarlySource(facts.record), removePrefetchedSources()]).catch(
        this.#logError,
      );
    }
    if ((work !== "prepare" && work !== "prefetch") || facts.record.kind !== "present") return;
    const { record } = facts.record;
    const outage = (this.#outage ??= {
      polls: 0,
      nextPollAt: performance.now() + firstPollDelayMs,
    });
    if (outage.lostGeneration !== record.generation) {
      this.#pollInBackground(outage, () => this.#checkVolumes(outage, record));
    } else if (work === "prefetch") {
      this.#pollInBackground(outage, () => this.#prefetchNextSource(record));
    } else if (!hasEarlySourceStarted()) {
      logLine("a majority of the volumes is lost: preparing this member's data as a source");
      await startEarlySource().catch(this.#logError);
    }
  }

  readonly #logError = (error: unknown): void => {
    this.#logFailure(`cannot work ahead of the roll call: ${describeError(error)}`);
  };

  #pollInBackground(outage: Outage, poll: () => Promise<void>): void {
    if (performance.now() < outage.nextPollAt) return;
    outage.nextPollAt = Infinity;
    outage.polls += 1;
    void poll()
      .catch(this.#logError)
      .then(() => (outage.nextPollAt = performance.now() + choosePollPauseMs(outage.polls)));
  }

  async #checkVolumes(outage: Outage, record: ClusterRecord): Promise<void> {
    const { clients, cluster } = this.#machine;
    const lost = await listMembersWithLostVolume(clients, cluster, record.roster);
    if (isMajorityLost(record, lost)) outage.lostGeneration = record.generation;
  }

  async #prefetchNextSource(record: ClusterRecord): Promise<void> {
    const { bucket } = this.#machine;
    const { objects } = await bucket.list(bucketKeys.source(""));
    const candidates = selectSourcesToPrefetch(objects, record, Date.now());
    const source = candidates.find(({ key }) => !this.#triedKeys.has(key));
    if (source === undefined) return;
    this.#triedKeys.add(source.key);
    const sha256 = await readSourceHash(bucket, source.key);
    if (sha256 !== undefined) await prefetchSource(bucket, source, sha256);
  }
}
