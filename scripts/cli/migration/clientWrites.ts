/** Finds what clients have changed in a migration's destination, which the migration would undo. */

import { isAgentKey, isCompactedError, type FailoverEtcdClient } from "./failoverClient.ts";
import { formatKeySample } from "./format.ts";
import type { LeaseGrantLog } from "./leases.ts";
import { migrationMarkerKey } from "./marker.ts";
import { readRevisions, type WatchedRevision } from "./watch.ts";

export interface UncheckedRevisions {
  readonly after: bigint;
  readonly upTo: bigint;
  /** The revision of the migration's last transaction. */
  readonly mark: bigint;
}

export interface ForeignChange {
  /** `leaseEnd`: the key was deleted as its lease expired, or was revoked, which looks the same. */
  readonly kind: "client" | "leaseEnd";
  readonly key: Buffer;
  readonly revision: bigint;
}

/** A revision that neither a migration nor an agent has made. */
interface ForeignRevision {
  readonly revision: bigint;
  readonly keys: readonly Buffer[];
  /** The lease, if the revision only deletes keys of one lease, as that lease's end would. */
  readonly lease: string | undefined;
  /** The revision at which the oldest of the deleted values was written. */
  readonly oldestWrite: bigint;
}

/** Lists the changes that neither a migration nor an agent has made. Deletions need the history. */
export async function findForeignChanges(
  etcd: FailoverEtcdClient,
  revisions: UncheckedRevisions,
  grants: LeaseGrantLog,
): Promise<{ changes: ForeignChange[]; hasHistory: boolean }> {
  try {
    const found = await searchHistory(etcd, revisions);
    return { changes: await classifyRevisions(etcd, found, grants), hasHistory: true };
  } catch (error) {
    if (!isCompactedError(error)) throw error;
    return { changes: await searchLiveKeys(etcd, revisions), hasHistory: false };
  }
}

/** Each transaction of a migration puts the marker. */
function parseForeignRevision({ revision, changes }: WatchedRevision): ForeignRevision | undefined {
  if (changes.some(({ key, value }) => value !== undefined && key.equals(migrationMarkerKey)))
    return undefined;
  // Copy the key, which would otherwise keep its whole response in memory.
  const keys = changes.filter(({ key }) => !isAgentKey(key)).map(({ key }) => Buffer.from(key));
  if (keys.length === 0) return undefined;
  const [lease, ...others] = new Set(changes.map(({ deleted }) => deleted?.lease ?? "0"));
  const oldestWrite = changes
    .map(({ deleted }) => BigInt(deleted?.mod_revision ?? revision))
    .reduce((oldest, each) => (each < oldest ? each : oldest));
  const isOneLease = lease !== "0" && others.length === 0;
  return { revision, keys, lease: isOneLease ? lease : undefined, oldestWrite };
}

/**
 * A lease's end deletes the lease and all its keys at once. So a client has deleted a lease's key
 * if the lease, or another of its keys, has outlived it.
 */
async function classifyRevisions(
  etcd: FailoverEtcdClient,
  found: readonly ForeignRevision[],
  grants: LeaseGrantLog,
): Promise<ForeignChange[]> {
  const hasLeases = found.some(({ lease }) => lease !== undefined);
  const existing = new Set(hasLeases ? await etcd.leases() : []);
  /** For each lease, the oldest write among its keys that a later revision has deleted. */
  const oldestWrites = new Map<string, bigint>();
  const newestFirst: ForeignChange[][] = [];
  for (const { revision, keys, lease, oldestWrite } of found.toReversed()) {
    let kind: ForeignChange["kind"] = "client";
    if (lease !== undefined) {
      const oldest = oldestWrites.get(lease) ?? revision;
      const hasLeaseLived = existing.has(lease) && !(await grants.wasGrantedSince(lease, revision));
      if (oldest >= revision && !hasLeaseLived) kind = "leaseEnd";
      oldestWrites.set(lease, oldestWrite < oldest ? oldestWrite : oldest);
    }
    newestFirst.push(keys.map((key) => ({ kind, key, revision })));
  }
  return newestFirst.reverse().flat();
}

async function searchHistory(
  etcd: FailoverEtcdClient,
  revisions: UncheckedRevisions,
): Promise<ForeignRevision[]> {
  const found: ForeignRevision[] = [];
  for await (const commit of readRevisions(etcd, revisions, { readsDeletedKeys: true })) {
    const foreign = parseForeignRevision(commit);
    if (foreign !== undefined) found.push(foreign);
  }
  return found;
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

const describeGivingUp = (from: string): string =>
  `run \`etcdctl put ${migrationMarkerKey.toString()} ${from}\` in the new one, and run this again (docs/moving.md#a-client-writes-too-early)`;

/**
 * @param writes oldest first
 * @param from the source's cluster id
 */
export function describeClientWrites(writes: readonly ForeignChange[], from: string): string {
  return `a client has changed ${formatChangedKeys(writes)} in the new etcd, from revision ${writes[0]?.revision ?? 0n} on, which the move would undo: stop that client, and repeat in the old etcd what has to stay. Then ${describeGivingUp(from)}`;
}

/** @param from the source's cluster id */
export function describeCompactedHistory(after: bigint, from: string): string {
  return `the new etcd's history after revision ${after} has been compacted, so the move cannot tell whether it would undo a client's deletions there: if no client has used it, or you have repeated them in the old etcd, ${describeGivingUp(from)}`;
}
