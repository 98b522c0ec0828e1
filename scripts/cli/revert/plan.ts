/** Decides what a revert writes. Pure. */

import { keysResponseLimits } from "../../../components/contract/api/pastKeys.ts";

/** A key's value and lease. The value is a latin1 string of bytes; lease `0` means no lease. */
export interface KeyValueAndLease {
  readonly value: string;
  readonly lease: string;
  /** Set for a past key with a lease, unless the agent is of an earlier release. */
  readonly createRevision?: number | undefined;
}

/** A key's current metadata. Its value is not kept, because a prefix may hold gigabytes. */
export interface LiveKeyMetadata {
  readonly lease: string;
  readonly modRevision: string;
  readonly valueBytes: number;
  /** Whether the key's value and lease are the same as at the restore point. */
  readonly isUnchanged: boolean;
}

/**
 * A write that applies only if the key's `mod_revision` is still `seen` (`0`: the key is absent).
 */
export interface RevertWrite {
  readonly kind: "create" | "change" | "delete";
  readonly key: string;
  readonly seen: string;
  /** The value and lease to write; absent for a deletion. */
  readonly content?: KeyValueAndLease;
  /** Whether the key has a lease, or gets one. */
  readonly isLeased?: boolean;
  /** Whether the key is deleted instead if the lease in `content` ends before the write. */
  readonly deletesIfLeaseEnds?: boolean;
}

/** A key that a revert does not write, and the reason. */
export interface SkippedKey {
  readonly key: string;
  readonly reason: "changedMeanwhile" | "leaseEnded" | "tooLarge" | "unconfirmed" | "notReached";
}

export interface RevertPlan {
  readonly writes: readonly RevertWrite[];
  readonly leftAlone: readonly SkippedKey[];
}

export function hasSameValueAndLease(
  a: KeyValueAndLease | undefined,
  b: KeyValueAndLease | undefined,
): boolean {
  return a?.value === b?.value && a?.lease === b?.lease;
}

/**
 * Plans the writes that turn the live keys into the past ones. A key whose past lease has ended is
 * not put back, because etcd would have deleted it. If it has no lease now, it would stay for ever,
 * so it is deleted; with a lease it may be a new holder's lock, and is left alone.
 */
export function planRevert(
  past: ReadonlyMap<string, KeyValueAndLease>,
  present: ReadonlyMap<string, LiveKeyMetadata>,
  endedLeases: ReadonlySet<string>,
): RevertPlan {
  const writes: RevertWrite[] = [];
  const leftAlone: SkippedKey[] = [];
  for (const key of [...new Set([...past.keys(), ...present.keys()])].sort()) {
    const [content, now] = [past.get(key), present.get(key)];
    if (now?.isUnchanged === true) continue;
    const isLeased = [content, now].some((each) => (each?.lease ?? "0") !== "0");
    const write = { key, seen: now?.modRevision ?? "0", isLeased };
    const deletesIfLeaseEnds = now?.lease === "0";
    if (content !== undefined && !endedLeases.has(content.lease)) {
      const kind = now === undefined ? "create" : "change";
      writes.push({ ...write, kind, content, deletesIfLeaseEnds });
    } else if (content === undefined || deletesIfLeaseEnds) {
      writes.push({ ...write, kind: "delete" });
    } else leftAlone.push({ key, reason: "leaseEnded" });
  }
  return { writes, leftAlone };
}

/** Bytes in a write request in addition to its key and value: framing and the user's name. */
const requestOverheadBytes = 128;

/** Says why a second revert could not undo these writes; undefined if it could. */
export function explainIrreversibleRevert(
  writes: readonly RevertWrite[],
  present: ReadonlyMap<string, LiveKeyMetadata>,
  cluster: {
    readonly hasBackup?: boolean | undefined;
    readonly maxRequestBytes?: number | undefined;
  },
): string | undefined {
  const { hasBackup = true, maxRequestBytes = 1.5 * 2 ** 20 } = cluster;
  const { keys, bytes } = keysResponseLimits;
  const size = [...present].reduce((sum, [key, now]) => sum + key.length + now.valueBytes, 0);
  if (present.size > keys || size > bytes) {
    return `the prefix holds ${present.size} keys of ${Math.ceil(size / 2 ** 20)} MiB, and a revert can bring back ${keys} keys and ${bytes / 2 ** 20} MiB`;
  }
  const isTooLarge = ({ key }: RevertWrite): boolean =>
    3 * key.length + (present.get(key)?.valueBytes ?? 0) + requestOverheadBytes > maxRequestBytes;
  if (writes.some(isTooLarge)) return "it removes a value that is too close to maxRequestMiB";
  return hasBackup ? undefined : "this generation has no backup yet";
}

/** Keeps a batch within etcd's lowest limits for one transaction: 128 operations, and 1 MiB. */
const revertBatchLimits = { writes: 100, bytes: 512 * 1024 } as const;

/**
 * Whether a write creates the key of a lock or an election, whose name ends in its lease's id: in
 * hexadecimal with etcd's own clients, in decimal with Vitess and etcd3.
 */
const createsLockKey = ({ isLeased, kind, key, content }: RevertWrite): boolean =>
  isLeased === true &&
  kind === "create" &&
  [16, 10].some((base) => key.toLowerCase().endsWith(BigInt(content?.lease ?? 0).toString(base)));

/**
 * The writes, grouped into transactions. The oldest key holds a lock or leads an election, so each
 * such key gets a revision of its own, in their earlier order.
 */
export function batchRevertWrites(writes: readonly RevertWrite[]): RevertWrite[][] {
  const batches: RevertWrite[][] = [];
  let bytes = 0;
  for (const write of writes.filter((each) => !createsLockKey(each))) {
    // Count the key three times: it is sent in the compare, the write, and the fallback read.
    const size = 3 * write.key.length + (write.content?.value.length ?? 0);
    const last = batches.at(-1);
    bytes += size;
    if (
      last !== undefined &&
      last.length < revertBatchLimits.writes &&
      bytes <= revertBatchLimits.bytes
    ) {
      last.push(write);
    } else {
      batches.push([write]);
      bytes = size;
    }
  }
  const contenders = writes
    .filter(createsLockKey)
    .sort((a, b) => (a.content?.createRevision ?? 0) - (b.content?.createRevision ?? 0));
  return [...batches, ...contenders.map((write) => [write])];
}
