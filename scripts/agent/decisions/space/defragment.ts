/**
 * Decides when to defragment a member. etcd compacts by itself and stops accepting writes at its
 * quota (both are in its settings). Only defragmentation returns the free space inside the file,
 * and a member serves no requests during it.
 *
 * Only the leader's agent acts, on one member at a time. If leadership moves, the new leader's
 * agent sees that the member being defragmented is not healthy, and waits.
 */

import { compareMemberNames, type EtcdAlarm } from "../../cluster/memberList.ts";

/** Minimum size and free share for a defragmentation, as in OpenShift's cluster-etcd-operator. */
const minDefragDbBytes = 100_000_000;
const minDefragFreeShare = 0.45;

/** The share of the quota at which the alarm db-near-quota is raised. */
const urgentQuotaShare = 0.8;

const minDefragIntervalMs = 3_600_000;

/** A member's role and database size, as its own etcd reports them. */
export interface DefragMember {
  readonly name: string;
  readonly id: string;
  readonly isLeader: boolean;
  readonly isLearner: boolean;
  /** Whether the member answers a linearizable read. */
  readonly healthy: boolean;
  readonly dbBytes: number;
  readonly inUseBytes: number;
}

export interface DefragFacts {
  readonly self: string;
  /** Members that answer. */
  readonly members: readonly DefragMember[];
  /** Number of members in the roster. */
  readonly expected: number;
  readonly alarms: readonly EtcdAlarm[];
  /** When members were last defragmented, as far as this machine knows. */
  readonly defragmentedAt: Readonly<Record<string, number>>;
  readonly now: number;
  /** Set while the maintenance window is closed: only a database near its quota cannot wait. */
  readonly outsideWindow?: { readonly quotaBytes: number } | undefined;
}

export type DefragAction =
  | { readonly kind: "idle"; readonly reason: string }
  | { readonly kind: "defragment"; readonly member: string }
  /** The leader is the next to be defragmented, so it transfers leadership first. */
  | { readonly kind: "handOver"; readonly to: string };

const skipDefrag = (reason: string): DefragAction => ({ kind: "idle", reason });

/** Sorts followers by member number, and the leader last. */
function sortFollowersFirst(members: readonly DefragMember[]): DefragMember[] {
  return [...members].sort(
    (a, b) => Number(a.isLeader) - Number(b.isLeader) || compareMemberNames(a.name, b.name),
  );
}

/** Decides what the leader's agent does next about the members' database space. */
export function chooseDefragAction(facts: DefragFacts): DefragAction {
  const { self, members, alarms } = facts;
  if (members.find(({ name }) => name === self)?.isLeader !== true) {
    return skipDefrag("another member leads");
  }
  if (alarms.some(({ kind }) => kind === "Corrupt")) {
    return skipDefrag("a CORRUPT alarm is raised");
  }
  if (alarms.some(({ kind }) => kind === "Nospace")) {
    return skipDefrag("a NOSPACE alarm is being cleared");
  }
  if (members.length < facts.expected || members.some(({ healthy }) => !healthy)) {
    return skipDefrag("not all members are healthy");
  }
  if (members.some(({ isLearner }) => isLearner)) {
    return skipDefrag("a learner is catching up");
  }
  const next = sortFollowersFirst(members).find((member) => isWorthDefragmenting(member, facts));
  if (next === undefined) {
    return skipDefrag("no database has enough free space to give back");
  }
  const successor = sortFollowersFirst(members).find(({ isLeader }) => !isLeader);
  return next.isLeader && successor !== undefined
    ? { kind: "handOver", to: successor.name }
    : { kind: "defragment", member: next.name };
}

function isWorthDefragmenting(
  { name, dbBytes, inUseBytes }: DefragMember,
  { defragmentedAt, now, outsideWindow }: DefragFacts,
): boolean {
  const last = defragmentedAt[name];
  return (
    dbBytes >= minDefragDbBytes &&
    dbBytes >= urgentQuotaShare * (outsideWindow?.quotaBytes ?? 0) &&
    (dbBytes - inUseBytes) / dbBytes >= minDefragFreeShare &&
    (last === undefined || now < last || now - last >= minDefragIntervalMs)
  );
}
