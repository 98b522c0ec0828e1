/**
 * Decides how a NOSPACE alarm is cleared. A member raises it at any write while its database file,
 * free space included, has reached its own quota. So it can be disarmed as soon as every member
 * that answers has room; one that comes back full raises it again.
 */

import { compareMemberNames, type MemberStatus } from "../../cluster/memberList.ts";
import { hasCorruptAlarm } from "../consistency/alarms.ts";

/**
 * Headroom below the quota that keeps NOSPACE from being raised again at once. It exceeds the
 * largest request, and is less than one step of `backendQuotaGiB`.
 */
const quotaHeadroomShare = 0.05;
const maxQuotaHeadroomBytes = 100_000_000;

export function computeQuotaHeadroomBytes(quotaBytes: number): number {
  return Math.min(quotaHeadroomShare * quotaBytes, maxQuotaHeadroomBytes);
}

/** Whether a database of this size leaves room for writes. */
export function hasQuotaHeadroom(dbBytes: number, quotaBytes: number): boolean {
  return quotaBytes - dbBytes > computeQuotaHeadroomBytes(quotaBytes);
}

export function hasNoSpaceAlarm({ errors }: Pick<MemberStatus, "errors">): boolean {
  return errors.some((error) => error.includes("NOSPACE"));
}

/** Whether this agent must clear NOSPACE: its member is the leader, and CORRUPT is not raised. */
export function shouldClearNoSpace(
  status: Pick<MemberStatus, "id" | "leader" | "errors">,
): boolean {
  return status.leader === status.id && hasNoSpaceAlarm(status) && !hasCorruptAlarm(status);
}

/** The database size and quota of a voter that has a quorum. */
export interface MemberQuotaUsage {
  readonly name: string;
  readonly isLeader: boolean;
  readonly dbBytes: number;
  /** The quota that this member's etcd runs with; quotas differ during a rolling update. */
  readonly quotaBytes: number;
}

/** The leader's next step towards clearing NOSPACE. */
export type NoSpaceStep<T> =
  | { readonly kind: "disarm" }
  | { readonly kind: "defragment" | "handOver"; readonly member: T }
  | { readonly kind: "wait"; readonly reason: string };

/**
 * Chooses the next step: full followers are defragmented one at a time, by name. A leader renews no
 * leases while it defragments, so a full leader hands over, and its successor continues.
 *
 * @param defragmenting members that are defragmenting now, whichever client asked for it
 */
export function chooseNoSpaceStep<T extends MemberQuotaUsage>(
  members: readonly T[],
  defragmenting: readonly string[],
  rosterSize: number,
): NoSpaceStep<T> {
  if (defragmenting.length > 0) {
    return { kind: "wait", reason: `${defragmenting.join(", ")} is still defragmenting` };
  }
  const sorted = [...members].sort(
    (a, b) => Number(a.isLeader) - Number(b.isLeader) || compareMemberNames(a.name, b.name),
  );
  const full = sorted.find(({ dbBytes, quotaBytes }) => !hasQuotaHeadroom(dbBytes, quotaBytes));
  if (full === undefined) return { kind: "disarm" };
  if (!full.isLeader || rosterSize === 1) return { kind: "defragment", member: full };
  const successor = sorted.find(({ isLeader }) => !isLeader);
  return successor === undefined
    ? { kind: "wait", reason: `no follower answers that could take over from ${full.name}` }
    : { kind: "handOver", member: successor };
}

/** The size and key count of a database after compaction. */
export interface DatabaseUsage {
  readonly dbBytes: number;
  readonly inUseBytes: number;
  /** Deleting scattered small keys frees no page, so only the key count shows such deletions. */
  readonly keys: number;
}

/** A database that has changed by less, say by a few expired leases, is not defragmented again. */
const minUsageChangeShare = 0.01;

/**
 * Whether defragmenting a full member is worth the time in which it serves no requests.
 * @param stillFull the member's usage after the last defragmentation that left it full
 */
export function mayDefragHelp(now: DatabaseUsage, stillFull: DatabaseUsage | undefined): boolean {
  return (
    stillFull === undefined ||
    (["dbBytes", "inUseBytes", "keys"] as const).some(
      (figure) =>
        Math.abs(now[figure] - stillFull[figure]) > minUsageChangeShare * stillFull[figure],
    )
  );
}

/** Formats a size in MiB, rounded up. */
export function formatMebibytes(bytes: number): string {
  return `${Math.ceil(bytes / 2 ** 20)} MiB`;
}

export interface DatabaseSize {
  readonly name: string;
  readonly dbBytes: number;
  /** Unknown while the member's etcd is down. */
  readonly inUseBytes: number | undefined;
}

/** `backendQuotaGiB` is set in steps of a quarter GiB. */
const quotaStepBytes = 2 ** 28;

/**
 * Why the quota cannot be lowered to this value, with the remedy; undefined when every member would
 * have room.
 */
export function explainQuotaTooLow(
  quotaBytes: number,
  sizes: readonly DatabaseSize[],
): string | undefined {
  const [largest] = [...sizes].sort((a, b) => b.dbBytes - a.dbBytes);
  if (largest === undefined || hasQuotaHeadroom(largest.dbBytes, quotaBytes)) {
    return undefined;
  }
  const { name, dbBytes, inUseBytes } = largest;
  const next = Math.ceil(dbBytes / quotaStepBytes) * quotaStepBytes;
  const least = hasQuotaHeadroom(dbBytes, next) ? next : next + quotaStepBytes;
  const inUse =
    inUseBytes === undefined ? "" : `, of which ${formatMebibytes(inUseBytes)} are in use`;
  const first = hasQuotaHeadroom(inUseBytes ?? dbBytes, quotaBytes)
    ? ""
    : "delete keys, compact and ";
  return `backendQuotaGiB is ${quotaBytes / 2 ** 30} (${formatMebibytes(quotaBytes)}), but the database of ${name} has ${formatMebibytes(dbBytes)}${inUse}: etcd accepts no writes once a database reaches its quota. Remedy: set backendQuotaGiB to ${least / 2 ** 30} or more, or first ${first}defragment (\`etcd-cluster etcdctl -- defrag --cluster\`)`;
}
