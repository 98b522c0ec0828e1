/**
 * Decides whether a member may change now. Members change one at a time, and only while all are
 * healthy, because most changes take the member out of the quorum for a moment. Two changes are
 * allowed at any time, because they may be the repair: to a member that is down, and of
 * certificates.
 */

import { classifyVersionChange } from "../../../../components/contract/limits/etcdVersions.ts";
import type { EtcdClusterVersion, DowngradeStep } from "../../cluster/clusterVersion.ts";
import type { NamedMemberEntry } from "../../cluster/memberList.ts";
import { quorumSize, type ClusterRecord } from "../../cluster/record.ts";
import { explainQuotaTooLow, type DatabaseSize } from "../space/noSpace.ts";

/** What applying a new desired state would change on a member. */
export interface MemberChange {
  /** Whether etcd must be restarted. */
  readonly restart: boolean;
  /** Why the machine must be replaced; absent when it stays. */
  readonly machine?: string;
  /** etcd's version now and as desired. */
  readonly version: { readonly from: string; readonly to: string };
  /** The quota grows, which can clear a NOSPACE alarm. */
  readonly moreQuota: boolean;
  /** The new quota in bytes, if it is lower. */
  readonly lowerQuota?: number;
  /** Whether the volume grows, which needs no restart. */
  readonly grows: boolean;
  /** The member's certificates change. */
  readonly certificates: boolean;
  /** When the new certificates become valid, if they are not valid yet. */
  readonly validFrom?: string;
}

/** A member's status and alarms, read from its own endpoint. */
export interface PeerStatus {
  readonly id: string;
  readonly clusterId: string;
  readonly version: string;
  readonly leader: string | undefined;
  readonly isLearner: boolean;
  /** The member's commit index and applied index. */
  readonly committed: bigint;
  readonly applied: bigint;
  readonly alarms: readonly { readonly memberId: string; readonly kind: string }[];
}

/**
 * The inputs for deciding whether a member may be updated now; gathered again for each decision.
 */
export interface MemberUpdateFacts {
  readonly member: string;
  readonly change: MemberChange;
  /** Whether this machine's etcd runs. */
  readonly running: boolean;
  readonly record: ClusterRecord;
  /** Generation of the data on this machine's volume. */
  readonly generation: number | undefined;
  /** etcd's member list, confirmed by a quorum, or why there is none. */
  readonly list: readonly NamedMemberEntry[] | { readonly failure: string };
  /**
   * The answers of all members in the roster, this one included, after a linearizable read; or the
   * error.
   */
  readonly voices: ReadonlyMap<string, PeerStatus | { readonly failure: string }>;
  /** The databases of the members that answer, and this member's even if it is down. */
  readonly sizes: readonly DatabaseSize[];
  /** The cluster's version; read only if etcd's version is about to change. */
  readonly cluster: EtcdClusterVersion | undefined;
}

export type MemberUpdateDecision =
  /** Update the member now. `outage`: the cluster is unavailable during the update. */
  | { readonly kind: "apply"; readonly outage: boolean; readonly first?: DowngradeStep }
  /** Retry, because the obstacle may clear within seconds. */
  | { readonly kind: "wait"; readonly needs: string }
  | { readonly kind: "refuse"; readonly reason: string };

/** Entries by which a caught-up follower may lag the leader: less than a second of writes. */
export const maxCaughtUpLagEntries = 5000n;

const refuseUpdate = (reason: string): MemberUpdateDecision => ({ kind: "refuse", reason });
const postponeUpdate = (needs: string): MemberUpdateDecision => ({ kind: "wait", needs });

export function decideMemberUpdate(facts: MemberUpdateFacts): MemberUpdateDecision {
  const { change, running } = facts;
  // Check every member's size, so that a quota that is too low is refused at the first member, not
  // midway. A single full member blocks all writes.
  const tooLow =
    change.lowerQuota === undefined
      ? undefined
      : explainQuotaTooLow(change.lowerQuota, facts.sizes);
  if (tooLow !== undefined) {
    return refuseUpdate(tooLow);
  }
  if (!running) {
    // A member that is down may be updated at once: it is out of the quorum already, and the update
    // may be what repairs it.
    return (
      refuseVersionSkip(change.version.from, change) ??
      refuseOfflineDowngrade(facts) ?? { kind: "apply", outage: false }
    );
  }
  if (change.certificates && change.validFrom !== undefined) {
    // Clients and peers would reject certificates that are not valid yet.
    return postponeUpdate(
      `its new certificates, which become valid at ${change.validFrom}: the clock of the machine that made them is ahead`,
    );
  }
  if (!requiresEtcdStop(change) && change.certificates) {
    // Skip the health checks: with expired certificates no member is healthy or reachable, and only
    // new certificates can fix that.
    return { kind: "apply", outage: false };
  }
  return (
    checkRecordAllowsUpdate(facts) ??
    checkClusterHealthy(facts) ??
    checkVersionChange(facts) ??
    allowUpdate(facts)
  );
}

/** Whether the change takes the member out of the quorum. */
export function requiresEtcdStop({ restart, machine }: MemberChange): boolean {
  return restart || machine !== undefined;
}

/**
 * Whether the other members would lose their quorum without this member's vote.
 * @param serving how many other members have just answered a linearizable read
 */
export function isNeededForQuorum(serving: number, voters: number): boolean {
  return serving > 0 && serving < quorumSize(voters);
}

/** The most voters in any of etcd's member lists. etcdctl can add one that the roster lacks. */
export function countVoters(
  lists: readonly { readonly members: readonly { readonly isLearner: boolean }[] }[],
): number {
  return Math.max(
    0,
    ...lists.map(({ members }) => members.filter((each) => !each.isLearner).length),
  );
}

function checkRecordAllowsUpdate({
  record,
  generation,
  member,
}: MemberUpdateFacts): MemberUpdateDecision | undefined {
  if (record.phase !== "open") {
    return refuseUpdate(`a roll call is under way (epoch ${record.epoch}); wait until it is over`);
  }
  if (!record.formed) {
    return refuseUpdate(`generation ${record.generation} has not formed yet`);
  }
  if (generation !== record.generation) {
    return refuseUpdate(
      generation === undefined
        ? `${member} has no data yet`
        : `the data of ${member} is of generation ${generation}, but the cluster record is at ${record.generation}`,
    );
  }
  const leaving = record.roster.find((entry) => entry.leaving === true);
  return leaving === undefined
    ? undefined
    : refuseUpdate(`${leaving.name} is being removed; that has to finish first`);
}

function checkClusterHealthy(facts: MemberUpdateFacts): MemberUpdateDecision | undefined {
  const { record, list, voices, member } = facts;
  if ("failure" in list) {
    return postponeUpdate(`a quorum to confirm the member list: ${list.failure}`);
  }
  const alarm = findBlockingAlarm(facts);
  if (alarm !== undefined) {
    return refuseUpdate(alarm);
  }
  const unknownMember = list.find(({ name }) => !record.roster.some((each) => each.name === name));
  if (unknownMember !== undefined) {
    return refuseUpdate(`etcd has a member ${unknownMember.id} that is not in the roster`);
  }
  for (const { name } of record.roster) {
    const listed = list.filter((each) => each.name === name);
    if (listed.length !== 1) {
      return postponeUpdate(
        `${name} to have one entry in etcd's member list; it has ${listed.length}`,
      );
    }
    if (listed[0]?.isLearner === true) {
      return postponeUpdate(`${name}, a learner, to catch up and get its vote`);
    }
  }
  return checkOtherVoters(facts, list, voices.get(member));
}

function findBlockingAlarm({ change, voices }: MemberUpdateFacts): string | undefined {
  for (const [name, peerStatus] of voices) {
    const alarms = "failure" in peerStatus ? [] : peerStatus.alarms;
    // A larger quota clears NOSPACE, so that alarm must not block it.
    const [alarm] = alarms.filter(({ kind }) => !(change.moreQuota && /^nospace$/i.test(kind)));
    if (alarm !== undefined) {
      return `${name} reports the alarm ${alarm.kind.toUpperCase()} of member ${alarm.memberId}; see its runbook in docs/operations.md`;
    }
  }
  return undefined;
}

function checkOtherVoters(
  { record, voices, member }: MemberUpdateFacts,
  list: readonly NamedMemberEntry[],
  own: ReturnType<MemberUpdateFacts["voices"]["get"]>,
): MemberUpdateDecision | undefined {
  if (own === undefined || "failure" in own) {
    return postponeUpdate(`etcd on ${member} to answer: ${own?.failure ?? "no result"}`);
  }
  const highest = [...voices.values()]
    .map((peerStatus) => ("failure" in peerStatus ? 0n : peerStatus.committed))
    .reduce((a, b) => (a > b ? a : b));
  let healthyCount = 0;
  for (const { name } of record.roster) {
    if (name === member) {
      continue;
    }
    const peerStatus = voices.get(name);
    if (peerStatus === undefined || "failure" in peerStatus) {
      return postponeUpdate(`${name}, which is not healthy: ${peerStatus?.failure ?? "no result"}`);
    }
    if (peerStatus.clusterId !== own.clusterId) {
      return refuseUpdate(`${name} is in cluster ${peerStatus.clusterId}, not in ${own.clusterId}`);
    }
    if (!list.some((each) => each.name === name && each.id === peerStatus.id)) {
      return postponeUpdate(`${name} to run with its id from etcd's member list`);
    }
    if (peerStatus.leader === undefined || peerStatus.leader !== own.leader) {
      return postponeUpdate(`${name} and ${member} to agree on a leader`);
    }
    if (highest - peerStatus.applied > maxCaughtUpLagEntries) {
      return postponeUpdate(
        `${name} to catch up: it is ${highest - peerStatus.applied} entries behind`,
      );
    }
    healthyCount += 1;
  }
  return record.roster.length > 1 && healthyCount < quorumSize(record.roster.length)
    ? refuseUpdate(
        `without ${member}, only ${healthyCount} of ${record.roster.length} members would be left, and that is not a quorum`,
      )
    : undefined;
}

function refuseVersionSkip(
  running: string,
  { version }: MemberChange,
  who = "it",
): MemberUpdateDecision | undefined {
  const step = classifyVersionChange(running, version.to);
  return typeof step === "object"
    ? refuseUpdate(`${who} runs etcd ${running}: ${step.rule}. Remedy: ${step.remedy}`)
    : undefined;
}

/**
 * A member that is down cannot be downgraded below the cluster's minor version: the downgrade has
 * to be enabled first, while all members are healthy. If another member already runs the older
 * minor, the cluster is still at that version. If none answers, etcd checks its data itself.
 */
function refuseOfflineDowngrade({
  change,
  voices,
  member,
}: MemberUpdateFacts): MemberUpdateDecision | undefined {
  const { from, to } = change.version;
  if (classifyVersionChange(from, to) !== "down") {
    return undefined;
  }
  const others = [...voices].flatMap(([name, peerStatus]) =>
    name === member || "failure" in peerStatus ? [] : [peerStatus.version],
  );
  return others.length === 0 ||
    others.some((version) => toMinorVersion(version) === toMinorVersion(to))
    ? undefined
    : refuseUpdate(
        `${member} is down, and the others run ${others[0] ?? from}: etcd can be downgraded to ${toMinorVersion(to)} only while all members are healthy. Remedy: bring ${member} back with ${from} first`,
      );
}

/**
 * Checks a version change against the versions that run now, not those of the last desired state.
 */
function checkVersionChange({
  cluster,
  voices,
  change,
}: MemberUpdateFacts): MemberUpdateDecision | undefined {
  const { from, to } = change.version;
  if (from === to) {
    return undefined;
  }
  for (const [name, peerStatus] of voices) {
    const no = refuseVersionSkip("failure" in peerStatus ? from : peerStatus.version, change, name);
    if (no !== undefined) {
      return no;
    }
  }
  if (cluster === undefined) {
    return postponeUpdate("etcd to report the cluster's version");
  }
  const [has, wanted] = [toMinorVersion(cluster.version), toMinorVersion(to)];
  if (has === wanted) {
    // An older etcd cannot read a database in a newer minor's format.
    return cluster.storage === undefined ||
      classifyVersionChange(`${toMinorVersion(cluster.storage)}.99`, to) !== "down"
      ? undefined
      : postponeUpdate(`etcd to downgrade its database from ${cluster.storage} to ${wanted}`);
  }
  switch (classifyVersionChange(`${has}.99`, to)) {
    case "up":
      return undefined;
    case "down":
      return cluster.downgrade === wanted
        ? postponeUpdate(`etcd to downgrade the cluster from ${cluster.version} to ${wanted}`)
        : undefined;
    default:
      return postponeUpdate(
        `etcd to raise the cluster's version from ${cluster.version}: all members run a newer one`,
      );
  }
}

function toMinorVersion(version: string): string {
  return version.split(".").slice(0, 2).join(".");
}

function allowUpdate({ record, cluster, change }: MemberUpdateFacts): MemberUpdateDecision {
  const first = cluster === undefined ? undefined : planDowngradeStep(cluster, change.version.to);
  return {
    kind: "apply",
    outage: record.roster.length === 1 && requiresEtcdStop(change),
    ...(first === undefined ? {} : { first }),
  };
}

/**
 * etcd accepts a member of an older minor only after a downgrade was enabled, and one of a newer
 * minor only after that was cancelled. Until an upgrade is complete, the cluster is still at the
 * older version, and members can go back freely.
 */
function planDowngradeStep(
  { version, downgrade }: EtcdClusterVersion,
  to: string,
): DowngradeStep | undefined {
  if (classifyVersionChange(`${toMinorVersion(version)}.99`, to) === "down") {
    return { kind: "enableDowngrade", to: toMinorVersion(to) };
  }
  return downgrade === undefined || downgrade === toMinorVersion(to)
    ? undefined
    : { kind: "cancelDowngrade", from: downgrade };
}
