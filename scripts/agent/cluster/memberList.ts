/**
 * etcd's member list, and which member each entry belongs to. An entry has no name until its member
 * has started, so entries are matched by peer address.
 */

import { tcpPorts } from "../../../components/contract/names/ports.ts";

/** A member's status as it reports it. Ids are hexadecimal, as etcdctl prints them. */
export interface MemberStatus {
  readonly id: string;
  readonly clusterId: string;
  readonly version: string;
  /** Id of the leader that this member follows, or undefined without one. */
  readonly leader: string | undefined;
  readonly isLearner: boolean;
  readonly raftTerm: bigint;
  readonly raftIndex: bigint;
  readonly raftAppliedIndex: bigint;
  readonly revision: bigint;
  readonly dbSizeBytes: number;
  /** Bytes that a defragmentation would keep. */
  readonly dbInUseBytes: number;
  readonly errors: readonly string[];
}

/** An entry of etcd's member list. The name is empty until the member has started. */
export interface MemberListEntry {
  readonly id: string;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly isLearner: boolean;
}

export interface MemberList {
  readonly clusterId: string;
  readonly members: readonly MemberListEntry[];
}

/** An active etcd alarm. */
export interface EtcdAlarm {
  readonly memberId: string;
  /** The alarm type as etcd's API names it: `Nospace` or `Corrupt`. */
  readonly kind: string;
}

/**
 * Hash of all keys up to a revision; comparable only between members that compacted at the same
 * revision.
 */
export interface HashKvResult {
  readonly hash: string;
  readonly compactRevision: string;
}

/** Number of keys, and their hash, at one revision. */
export interface KeyCountAndHash extends HashKvResult {
  readonly keys: number;
}

/**
 * The member list that a majority of the queried members return. One member alone could report
 * anything, and a member that is missing from this list sets its data aside.
 */
export function findMajorityMemberList(
  lists: readonly MemberList[],
  queriedCount: number,
): MemberList | undefined {
  const fingerprint = ({ clusterId, members }: MemberList): string =>
    [clusterId, ...members.map(({ id, isLearner }) => `${id} ${isLearner}`).sort()].join();
  return lists.find(
    (list) =>
      lists.filter((other) => fingerprint(other) === fingerprint(list)).length > queriedCount / 2,
  );
}

export function buildPeerUrl(address: string): string {
  return `https://${address}:${tcpPorts.peer}`;
}

/**
 * The member to which a list entry belongs, by its peer address; undefined when it is none of
 * these.
 */
export function findMemberByPeerUrl<M extends { readonly address: string }>(
  { peerUrls }: { readonly peerUrls: readonly string[] },
  members: readonly M[],
): M | undefined {
  return members.find(({ address }) => peerUrls.includes(buildPeerUrl(address)));
}

/** Orders member names numerically: m2 before m10. */
export function compareMemberNames(a: string, b: string): number {
  return Number(a.slice(1)) - Number(b.slice(1));
}

/**
 * A list entry with the name of its member; the name is absent when the entry belongs to no known
 * member.
 */
export interface NamedMemberEntry {
  readonly id: string;
  readonly name?: string;
  readonly isLearner: boolean;
}

/** Names the entries of etcd's member list by matching their peer URLs to members' addresses. */
export function nameMemberEntries(
  entries: readonly {
    readonly id: string;
    readonly peerUrls: readonly string[];
    readonly isLearner: boolean;
  }[],
  members: readonly { readonly name: string; readonly address: string }[],
): NamedMemberEntry[] {
  return entries.map((entry) => {
    const name = findMemberByPeerUrl(entry, members)?.name;
    return {
      id: entry.id,
      isLearner: entry.isLearner,
      ...(name === undefined ? {} : { name }),
    };
  });
}
