/** Reads the history of keys from the log in the bucket. */

import { rm } from "node:fs/promises";

import type { Bucket } from "../adapters/aws/s3";
import { revisionsAfter } from "../adapters/datadir/revisions";
import { requestOf, withoutRequest } from "../adapters/datadir/wal/request";
import { Refusal } from "../adapters/os/retry";
import { journalBehind, leadersOf } from "../backup/journalStore";
import { newestRestorable } from "../backup/store";
import type { Backup } from "../cluster/backupKey";
import { commitTimes, writtenByLeaders } from "../cluster/journal";
import type { JournalObject } from "../cluster/journalKey";
import { placeRevisions, type PlacedRevision, type Request } from "../cluster/keyHistory";
import type { Rank } from "../cluster/logPosition";
import type { ClusterRecord } from "../cluster/record";
import { recoverFromJournal, type Workshop } from "./fromJournal";

/** The part of the record that decides which log is used. */
export type Cluster = Pick<ClusterRecord, "generation" | "roster">;

/** The log after a position, from the one-second objects that leaders wrote. */
export async function leadersLog(
  bucket: Pick<Bucket, "keys">,
  { roster }: Pick<Cluster, "roster">,
  after: Rank,
): Promise<JournalObject[]> {
  const names = roster.map(({ name }) => name);
  const leaders = await leadersOf(bucket, after.generation, names);
  return writtenByLeaders(await journalBehind(bucket, after, ["recent"]), leaders);
}

/** What changed after a backup. */
export interface History {
  readonly backup: Backup & { readonly journal: readonly JournalObject[] };
  /** In the order of the log. */
  readonly revisions: readonly PlacedRevision[];
  /** The last entry of the log in the bucket. */
  readonly end: Rank;
}

/**
 * Reads from the bucket what changed after the newest usable one of some backups. A separate etcd applies the log, because an entry does
 * not say what it did. Compactions are left out, so that every revision is still there afterwards.
 */
export async function historyAfter(
  bucket: Bucket,
  cluster: Cluster,
  backups: readonly Backup[],
  workshop: Workshop,
  keeps?: (key: string) => boolean,
): Promise<History> {
  const { found, corrupt } = await newestRestorable(backups, async (named) => {
    const backup = { ...named, journal: await leadersLog(bucket, cluster, named.rank) };
    const requests: Request[] = [];
    const times = commitTimes(backup.rank, backup.journal);
    let place = 0;
    const { end, recovered } = await recoverFromJournal(bucket, backup, backup.rank, workshop, {
      each: (entry, { committedAt }) => {
        while ((times[place]?.index ?? Infinity) < entry.index) place += 1;
        const at = times[place]?.at ?? committedAt;
        const { compacts, ...request } = requestOf(entry);
        if (request.effects.length > 0) {
          requests.push({ index: Number(entry.index), at, ...request });
        }
        return compacts ? withoutRequest(entry) : entry;
      },
    });
    if (recovered === undefined) throw new Error(`${backup.key} was not read`);
    try {
      const revisions = await revisionsAfter(recovered.file, backup.revision, keeps);
      return { backup, revisions: placeRevisions(revisions, requests), end };
    } finally {
      await rm(recovered.file);
    }
  });
  for (const { key, reason } of corrupt) workshop.log(`${key} is not a usable backup: ${reason}`);
  if (found === undefined) throw new Refusal("the bucket has no usable backup from before that");
  return found.result;
}
