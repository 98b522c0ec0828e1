/** Measures how far the bucket is behind the cluster, from its keys and the leader's log index. */

import { setTimeout as sleep } from "node:timers/promises";
import { parseArchiveKey } from "../../../../scripts/agent/cluster/archiveKey.ts";
import {
  compareBackupsNewestFirst,
  parseBackupKey,
} from "../../../../scripts/agent/cluster/backupKey.ts";
import { findGaplessLog } from "../../../../scripts/agent/cluster/logArchive.ts";
import type { Cluster } from "../../../e2e/faults/harness/cluster.ts";
import { readLeaderStatus } from "./data.ts";
import { printProgress } from "./options.ts";

const samplePauseMs = 3000;

export interface LagSample {
  readonly at: number;
  readonly index: number;
  /** The time of the newest sample whose entries the bucket has. */
  readonly reachedAt: number;
}

async function readRestorableIndex(cluster: Cluster): Promise<number> {
  const bucket = cluster.bucketView();
  const backups = (await bucket.keys("backups/")).flatMap((key) => parseBackupKey(key) ?? []);
  const [newest] = backups.sort(compareBackupsNewestFirst);
  const log = (await bucket.keys("journal/")).flatMap((key) => parseArchiveKey(key) ?? []);
  return newest === undefined ? 0 : findGaplessLog(newest.rank, log).end.index;
}

/** Adds a sample every few seconds, until the signal aborts. It errs towards a longer lag. */
export async function sampleArchiveLag(
  cluster: Cluster,
  samples: LagSample[],
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    try {
      const at = Date.now();
      const index = await readLeaderStatus(cluster, "RaftIndex");
      const stored = await readRestorableIndex(cluster);
      const reached = samples.findLast((sample) => sample.index <= stored) ?? samples[0];
      samples.push({ at, index, reachedAt: index <= stored ? at : (reached?.at ?? at) });
    } catch (error) {
      // There is no leader during a hand-over.
      printProgress(`a sample was skipped: ${String(error)}`);
    }
    await sleep(samplePauseMs);
  }
}
