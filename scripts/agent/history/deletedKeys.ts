/**
 * Confirms the deletions in a later database. The log names only a range or a lease, so a damaged
 * name would fit its request, and leave the key that was really deleted in place.
 */

import { BboltReader } from "../adapters/datadir/bbolt.ts";
import {
  encodeRevisionKey,
  parseKeyValue,
  tombstoneKeyBytes,
} from "../adapters/datadir/revisions.ts";
import type { RevisionChanges } from "../cluster/keyHistory.ts";

/** The lease of each key that is deleted later: 0 for none, undefined while the key is absent. */
export type DeletedKeyLeases = Map<string, bigint | undefined>;

/** Limits the memory for the keys whose deletion is confirmed. */
const maxDeletedKeys = 300_000;

/** Reads, from a backup at a revision, the keys that a later database has deleted since. */
export async function readDeletedKeyLeases(
  backupFile: string,
  later: BboltReader,
  revision: number,
): Promise<DeletedKeyLeases> {
  const leases: DeletedKeyLeases = new Map();
  const start = encodeRevisionKey(BigInt(revision) + 1n);
  for await (const page of (await later.bucket("key"))?.pagesFrom(start) ?? []) {
    for (const { key, value } of page) {
      if (key.length === tombstoneKeyBytes) leases.set(parseKeyValue(value, false).key, undefined);
    }
    if (leases.size > maxDeletedKeys) throw new Error("it has too many deletions to confirm");
  }
  if (leases.size === 0) return leases;
  await BboltReader.with(backupFile, async (bolt) => {
    for await (const page of (await bolt.bucket("key"))?.pagesFrom(Buffer.of()) ?? []) {
      for (const item of page) {
        const { key, lease } = parseKeyValue(item.value, false);
        if (leases.has(key))
          leases.set(key, item.key.length === tombstoneKeyBytes ? undefined : lease);
      }
    }
  });
  return leases;
}

/**
 * Gives each deletion of the next revision its key's lease, which a revocation has to match. Throws
 * if a deleted key did not exist.
 */
export function confirmDeletions(
  { revision, changes }: RevisionChanges,
  leases: DeletedKeyLeases,
): RevisionChanges {
  const confirmed = changes.map((change) => {
    const { key, deleted } = change;
    const lease = leases.get(key);
    if (leases.has(key)) leases.set(key, deleted ? undefined : change.lease);
    if (!deleted) return change;
    if (lease === undefined) throw new Error(`revision ${revision} deletes a key that is absent`);
    return { key, deleted, lease };
  });
  return { revision, changes: confirmed };
}
