/** Finds what clients have changed in a migration's destination, which the migration would undo. */

import { isAgentKey, isCompactedError, type FailoverEtcdClient } from "./failoverClient.ts";
import { formatKeySample } from "./format.ts";
import { migrationMarkerKey } from "./marker.ts";
import { AllKeysWatch, type WatchedRevision } from "./watch.ts";

const maxWatchSilenceMs = 60_000;

export interface UncheckedRevisions {
  readonly after: bigint;
  readonly upTo: bigint;
  /** The revision of the migration's last transaction. */
  readonly mark: bigint;
}

export interface ForeignChange {
  /** `leaseEnd`: the history does not show whether a lease has ended, or its keys were deleted. */
  readonly kind: "client" | "leaseEnd";
  readonly key: Buffer;
  readonly revision: bigint;
}

/** Lists the changes that neither a migration nor an agent has made. Deletions need the history. */
export async function findForeignChanges(
  etcd: FailoverEtcdClient,
  revisions: UncheckedRevisions,
): Promise<{ changes: ForeignChange[]; hasHistory: boolean }> {
  try {
    return { changes: await searchHistory(etcd, revisions), hasHistory: true };
  } catch (error) {
    if (!isCompactedError(error)) throw error;
    return { changes: await searchLiveKeys(etcd, revisions), hasHistory: false };
  }
}

/** Each transaction of a migration puts the marker, and a lease's end deletes only its own keys. */
function listForeignChanges({ revision, changes }: WatchedRevision): ForeignChange[] {
  if (changes.some(({ key, value }) => value !== undefined && key.equals(migrationMarkerKey)))
    return [];
  const leases = new Set(changes.map(({ leaseBeforeDeletion = "0" }) => leaseBeforeDeletion));
  const kind = leases.size === 1 && !leases.has("0") ? "leaseEnd" : "client";
  // Copy the key, which would otherwise keep its whole response in memory.
  return changes
    .filter(({ key }) => !isAgentKey(key))
    .map(({ key }) => ({ kind, key: Buffer.from(key), revision }));
}

async function searchHistory(
  etcd: FailoverEtcdClient,
  { after, upTo }: UncheckedRevisions,
): Promise<ForeignChange[]> {
  // This read fails after a compaction at the watch's first revision, whose deletions may be gone.
  await etcd.readKeys([migrationMarkerKey], after);
  const watch = new AllKeysWatch(etcd, after, { readsDeletedKeys: true });
  const found: ForeignChange[][] = [];
  try {
    for (let at = after, lastEventAt = performance.now(); at < upTo;) {
      for (const commit of await watch.next(200)) {
        [at, lastEventAt] = [commit.revision, performance.now()];
        if (at <= upTo) found.push(listForeignChanges(commit));
      }
      if (performance.now() - lastEventAt > maxWatchSilenceMs) {
        throw new Error(
          `the new etcd's watch reports no change after revision ${at}, although it is at ${upTo}: run this again`,
        );
      }
    }
  } finally {
    watch.close();
  }
  return found.flat();
}

async function searchLiveKeys(
  etcd: FailoverEtcdClient,
  { after, mark }: UncheckedRevisions,
): Promise<ForeignChange[]> {
  const found: ForeignChange[] = [];
  for await (const page of etcd.pages()) {
    for (const { key, mod_revision } of page) {
      const revision = BigInt(mod_revision);
      if (revision > after && revision !== mark)
        found.push({ kind: "client", key: Buffer.from(key), revision });
    }
  }
  return found.sort((one, other) => Number(one.revision - other.revision));
}

export function formatChangedKeys(changes: readonly ForeignChange[]): string {
  const distinct = new Map(changes.map(({ key }) => [key.toString("latin1"), key]));
  return formatKeySample([...distinct.values()]);
}

/**
 * @param writes oldest first
 * @param from the source's cluster id
 */
export function describeClientWrites(writes: readonly ForeignChange[], from: string): string {
  return `a client has changed ${formatChangedKeys(writes)} in the new etcd, from revision ${writes[0]?.revision ?? 0n} on, which the move would undo: stop that client, and repeat in the old etcd what has to stay. Then run \`etcdctl put ${migrationMarkerKey.toString()} ${from}\` in the new one, and run this again (docs/moving.md#a-client-writes-too-early)`;
}
