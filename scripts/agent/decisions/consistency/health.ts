/** Evaluates a cluster's health from what its members report. */

import {
  buildPeerUrl,
  type EtcdAlarm,
  type MemberListEntry,
  type MemberStatus,
} from "../../cluster/memberList.ts";
import type { RosterMember } from "../../cluster/record.ts";
import type { MemberKeyHash } from "./keyHashes.ts";

/** The results of one round of calls to all members. */
export interface HealthObservation {
  /** The member that made the calls, through its own endpoint. */
  readonly member: string;
  readonly roster: readonly RosterMember[];
  readonly members: readonly MemberListEntry[];
  readonly alarms: readonly EtcdAlarm[];
  readonly statuses: ReadonlyMap<string, MemberStatus | { readonly failure: string }>;
}

/** How many raft entries a healthy member may lag behind the leader on a busy cluster. */
const maxHealthyLagEntries = 1000n;

/** Lists every health problem as `member: reason`; empty for a healthy cluster. */
export function findHealthProblems(observation: HealthObservation): string[] {
  return [
    ...findUnreachableMembers(observation),
    ...findMembershipProblems(observation),
    ...findRaftProblems(observation),
    ...describeActiveAlarms(observation),
  ];
}

function listAnsweredStatuses({ statuses }: HealthObservation): [string, MemberStatus][] {
  return [...statuses].flatMap(([name, status]): [string, MemberStatus][] =>
    "failure" in status ? [] : [[name, status]],
  );
}

function findUnreachableMembers({ roster, statuses }: HealthObservation): string[] {
  return roster.flatMap(({ name, address }) => {
    const status = statuses.get(name);
    return status === undefined || "failure" in status
      ? [`${name}: etcd at ${address} does not answer: ${status?.failure ?? "no result"}`]
      : [];
  });
}

function findMembershipProblems({ roster, members }: HealthObservation): string[] {
  const missing = roster.flatMap(({ name, address }) => {
    const url = buildPeerUrl(address);
    const listed = members.find((each) => each.name === name);
    if (listed === undefined) {
      return [`${name}: is not in etcd's member list`];
    }
    return listed.peerUrls.includes(url)
      ? []
      : [`${name}: etcd's member list has ${listed.peerUrls.join(", ")}, not ${url}`];
  });
  const extra = members
    .filter(({ name }) => !roster.some((each) => each.name === name))
    .map(
      ({ id, name }) =>
        `${name === "" ? id : name}: is in etcd's member list, but not in the roster`,
    );
  const learners = members
    .filter(({ isLearner }) => isLearner)
    .map(({ id, name }) => `${name === "" ? id : name}: is a learner and has no vote yet`);
  return [...missing, ...extra, ...learners];
}

function findRaftProblems(observation: HealthObservation): string[] {
  const problems: string[] = [];
  const all = listAnsweredStatuses(observation);
  const own = all.find(([name]) => name === observation.member)?.[1];
  if (own === undefined) {
    return problems;
  }
  const leader = all.find(([, status]) => status.id === own.leader)?.[1];
  for (const [name, status] of all) {
    const listed = observation.members.find((each) => each.name === name);
    if (listed !== undefined && listed.id !== status.id) {
      problems.push(`${name}: runs with the id ${status.id}, but the member list has ${listed.id}`);
    }
    if (status.clusterId !== own.clusterId) {
      problems.push(
        `${name}: is in cluster ${status.clusterId}, ${observation.member} in ${own.clusterId}`,
      );
    }
    if (status.leader === undefined) {
      problems.push(`${name}: has no leader`);
    } else if (status.leader !== own.leader) {
      problems.push(
        `${name}: follows leader ${status.leader}, but ${observation.member} follows ${own.leader ?? "none"}`,
      );
    }
    const newest = leader?.raftIndex ?? status.raftIndex;
    if (newest - status.raftAppliedIndex > maxHealthyLagEntries) {
      problems.push(`${name}: is ${newest - status.raftAppliedIndex} entries behind`);
    }
  }
  return problems;
}

function describeActiveAlarms({ alarms, members }: HealthObservation): string[] {
  return alarms.map(({ memberId, kind }) => {
    const name = members.find(({ id }) => id === memberId)?.name ?? memberId;
    return `${name}: alarm ${kind}`;
  });
}

/** Hashes can be compared only between members that compacted at the same revision. */
export function findHashProblems(
  member: string,
  roster: readonly { readonly name: string }[],
  hashes: readonly MemberKeyHash[],
): string[] {
  const own = hashes.find(({ name }) => name === member);
  return (own === undefined ? [{ name: member }] : roster).flatMap(({ name }) => {
    const other = hashes.find((each) => each.name === name);
    if (own === undefined || other?.compacted !== own.compacted) {
      return [`${name}: its keys cannot be hashed: etcd does not answer, or is compacting`];
    }
    return other.hash === own.hash
      ? []
      : [`${name}: its data differs from that of ${member} at the same revision`];
  });
}
