/** Compares etcd's own member list with the stack's members. */

import { tcpPorts } from "../../../components/contract/names/ports.ts";
import type { MemberStatusRow } from "./members.ts";

export type EtcdMember = NonNullable<MemberStatusRow["etcdMembers"]>[number];

export interface ClusterMembership {
  /** False if no agent has reported etcd's list. The stack's members then stand in for it. */
  readonly isKnown: boolean;
  /** The number of etcd's voters, including those that the stack does not have. */
  readonly voters: number;
  /** The stack's members that are learners, or are not in etcd's list. */
  readonly withoutVote: readonly string[];
  /** The entries of etcd's list that the stack does not have. */
  readonly unexpected: readonly EtcdMember[];
}

const selectVoters = (list: readonly EtcdMember[]): EtcdMember[] =>
  list.filter(({ isLearner }) => !isLearner);

const isEntryOf = ({ id, peerUrls }: EtcdMember, { memberId, address }: MemberStatusRow): boolean =>
  id === memberId || peerUrls.includes(`https://${address}:${tcpPorts.peer}`);

/**
 * Goes by the members that serve, if any do, because the others' lists may be outdated. Of lists
 * that differ, it takes the one that needs the largest quorum.
 */
export function findClusterMembership(
  rows: readonly MemberStatusRow[],
  serving: readonly MemberStatusRow[],
): ClusterMembership {
  const [list] = (serving.length > 0 ? serving : rows)
    .map(({ etcdMembers }) => etcdMembers)
    .filter((each) => each !== undefined)
    .sort((a, b) => selectVoters(b).length - selectVoters(a).length);
  if (list === undefined) {
    return { isKnown: false, voters: rows.length, withoutVote: [], unexpected: [] };
  }
  const voters = selectVoters(list);
  return {
    isKnown: true,
    voters: voters.length,
    withoutVote: rows.flatMap((row) =>
      voters.some((each) => isEntryOf(each, row)) ? [] : row.name,
    ),
    unexpected: list.filter((each) => !rows.some((row) => isEntryOf(each, row))),
  };
}

/** etcd learns a member's name when that member first starts. */
export const hasEverStarted = ({ name }: EtcdMember): boolean => name !== "";
