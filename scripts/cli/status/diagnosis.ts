/** Decides what is wrong with a cluster, as typed values. `advice.ts` turns them into text. */

import type { RaisedAlarms } from "../aws/alarms.ts";
import type { LaunchBlockersByMember } from "../aws/launches.ts";
import type { BackupBucketStatus } from "./bucket.ts";
import type { CertificateExpiry } from "./certificates.ts";
import { pickNewest, type MemberInstanceStatus, type MemberStatusRow } from "./members.ts";
import { findClusterMembership, hasEverStarted, type ClusterMembership } from "./membership.ts";

/** A member's status, with AWS's view of its instance if the agent did not answer. */
export type MemberStatusWithInstance = MemberStatusRow & MemberInstanceStatus;

/** The facts that `status` gathers from the members, CloudWatch, the bucket and the stack. */
export interface ClusterStatusFacts {
  readonly members: readonly MemberStatusWithInstance[];
  readonly alarms?: RaisedAlarms | undefined;
  readonly bucket?: BackupBucketStatus | undefined;
  readonly launchBlockers?: LaunchBlockersByMember | undefined;
  /** The certificate that expires next. */
  readonly expiry?: CertificateExpiry | undefined;
}

/** The possible causes of a member's state, ordered from root causes to mere symptoms. */
const memberConditionsByPriority = [
  "corrupt",
  "databaseFull",
  "fenced",
  "noMachine",
  // The other members' agents cannot ask such a member, so they hold back their repairs.
  "connectionLimit",
  "volumeHangs",
  "certificateExpired",
  "diskFull",
  "refuses",
  "outOfMemory",
  "badEntry",
  "crashing",
  "frozen",
  "defragmenting",
  "booting",
  "noSsh",
  "agentSlow",
  "agentFails",
  "noMetrics",
  "unknown",
  "waiting",
  "clientsBlocked",
  "etcdDown",
  "starting",
  "catchingUp",
  "cutOff",
  "noQuorum",
  "unhealthy",
  "healthy",
] as const;

export type MemberCondition = (typeof memberConditionsByPriority)[number];

export interface MemberDiagnosis {
  readonly row: MemberStatusWithInstance;
  readonly cause: MemberCondition;
  /** Whether the other members that serve are a majority of etcd's voters. */
  readonly isDispensable: boolean;
  readonly areOthersHealthy: boolean;
}

export type ClusterHealthVerdict =
  | "healthy"
  | "degraded"
  | "clientsBlocked"
  | "databaseFull"
  | "corrupt"
  | "split"
  | "down"
  | "maybeDown"
  | "unknown";

/** A problem that does not stop the cluster from serving. */
export type ClusterWarning =
  | { readonly kind: "certificateExpired"; readonly name: string }
  | { readonly kind: "membersUnexpected" }
  | { readonly kind: "crashing" | "agentStopped" | "rootDiskFull"; readonly member: string }
  | { readonly kind: "cannotLaunch"; readonly members: readonly string[] }
  | { readonly kind: "drillFailed" }
  | { readonly kind: "upkeepFailed"; readonly member: string; readonly task: string };

export interface ClusterDiagnosis {
  readonly verdict: ClusterHealthVerdict;
  /** All members, in the stack's order. */
  readonly members: readonly MemberDiagnosis[];
  readonly membership: ClusterMembership;
  /** The unhealthy members, the likeliest root cause first. */
  readonly sick: readonly MemberDiagnosis[];
  readonly warnings: readonly ClusterWarning[];
  /** All members are healthy and there is no warning. Alarms do not count. */
  readonly healthy: boolean;
  /** The cluster is healthy, and no CloudWatch alarm is known to be raised. */
  readonly isAllWell: boolean;
}

/** etcd preallocates this much for each WAL file, and stops if the disk is too full for it. */
const walSegmentBytes = 64e6;

export const isMajority = (count: number, all: number): boolean => count * 2 > all;

/**
 * Whether the member is part of a quorum now. It still is at its connection limit, while it blocks
 * clients, and under a NOSPACE or CORRUPT alarm.
 */
export const isInQuorum = ({ row }: { readonly row: MemberStatusWithInstance }): boolean =>
  row.isWithoutQuorum !== true &&
  ["healthy", "connectionLimit", "clientsBlocked", "databaseFull", "corrupt"].includes(
    classifyMemberCondition(row),
  );

export const listHangingMembers = (rows: readonly MemberStatusRow[]): MemberStatusRow[] =>
  rows.filter(({ agent }) => agent?.wait === "volumeHangs");

export const isEtcdStopped = ({ contact, service }: MemberStatusRow): boolean =>
  contact === "answers" && (service === "inactive" || service === "failed");

/** An agent whose main loop fails still reports that etcd is stopped, starting or without quorum. */
const hasReportedEtcdState = (row: MemberStatusRow): boolean =>
  row.contact === "answers" &&
  row.isHealthUnknown !== true &&
  (row.service ?? "unknown") !== "unknown";

/** Whether the member's etcd may or may not be serving. */
export const isHealthUnknown = ({ row }: { readonly row: MemberStatusWithInstance }): boolean =>
  !hasReportedEtcdState(row) &&
  ["noSsh", "agentSlow", "agentFails", "noMetrics", "unknown"].includes(
    classifyMemberCondition(row),
  );

/** Counts the voters among these members that serve, and all others that may. */
export function countVotes(
  members: readonly { readonly row: MemberStatusWithInstance }[],
  { withoutVote, unexpected }: ClusterMembership,
): { readonly serving: number; readonly unknown: number } {
  const voters = members.filter(({ row }) => !withoutVote.includes(row.name));
  const unasked = unexpected.filter((each) => !each.isLearner && hasEverStarted(each));
  return {
    serving: voters.filter(isInQuorum).length,
    unknown: voters.filter(isHealthUnknown).length + unasked.length,
  };
}

export function diagnoseCluster(facts: ClusterStatusFacts, now = Date.now()): ClusterDiagnosis {
  const { members: rows, alarms } = facts;
  const membership = findClusterMembership(
    rows,
    rows.filter((row) => isInQuorum({ row })),
  );
  const members = rows.map((row) => {
    const others = rows.flatMap((each) => (each === row ? [] : { row: each }));
    const { serving } = countVotes(others, membership);
    return {
      row,
      cause: classifyMemberCondition(row, serving > 0, membership.voters === 1),
      isDispensable: isMajority(serving, membership.voters),
      areOthersHealthy:
        membership.unexpected.length === 0 && others.every((each) => each.row.health === "healthy"),
    };
  });
  const sick = members
    .filter(({ cause }) => cause !== "healthy")
    .sort(
      (a, b) =>
        memberConditionsByPriority.indexOf(a.cause) - memberConditionsByPriority.indexOf(b.cause),
    );
  const verdict = classifyClusterHealth(members, membership);
  const warnings = listClusterWarnings(facts, membership, now);
  const isHealthy = verdict === "healthy" && warnings.length === 0;
  const isAllWell = isHealthy && (alarms?.raised ?? []).length === 0;
  return { verdict, members, membership, sick, warnings, healthy: isHealthy, isAllWell };
}

/**
 * Decides who terminates an instance that is to be replaced. The agent does if etcd serves or is
 * stopped. Otherwise the agent may be unable to, so EC2 does, but only if the others have a quorum.
 */
export function chooseReplacementMethod(member: MemberDiagnosis): "agent" | "ec2" | "refuse" {
  const { cause, isDispensable, row } = member;
  if (isInQuorum(member) || cause === "etcdDown") return "agent";
  if (cause === "fenced" || cause === "noMachine") return "refuse";
  // If etcd is stopped, replacing the instance cannot cost the cluster a vote.
  const isStopped =
    row.contact === "answers" && row.service !== "active" && row.service !== "unknown";
  if (isDispensable && cause === "agentFails") return "ec2";
  if (isStopped && cause !== "volumeHangs") return "agent";
  return isDispensable ? "ec2" : "refuse";
}

function classifyMemberCondition(
  row: MemberStatusWithInstance,
  doOthersServe = false,
  isOnlyVoter = false,
): MemberCondition {
  const { contact, health, agent, role, service } = row;
  if (health === "healthy") return "healthy";
  if (row.isFenced === true) return "fenced";
  if (row.hasNoMachine === true) return "noMachine";
  if (contact === "noSsh" && row.boot !== undefined) return "booting";
  if (contact !== "answers" && contact !== "metrics") return contact;
  if (row.connectionLimit !== undefined) return "connectionLimit";
  if (row.areClientsBlocked === true) return "clientsBlocked";
  // etcd reports its alarms in protobuf's text format, and agents of every release pass that on.
  if (health.includes("alarm:CORRUPT")) return "corrupt";
  if (health.includes("alarm:NOSPACE") && row.isWithoutQuorum !== true) return "databaseFull";
  if (agent?.wait === "volumeHangs") return "volumeHangs";
  if (row.isHealthUnknown === true) return "unknown";
  if (contact === "metrics") return "unhealthy";
  if (row.etcdFailure !== undefined) return "etcdDown";
  if (row.isCertificateExpired) return "certificateExpired";
  if (role === null && (row.freeBytes ?? Infinity) < walSegmentBytes) return "diskFull";
  if (agent?.state === "refused") return "refuses";
  const isStalled = role === null ? !row.isDefragmenting : !doOthersServe;
  if (row.isMemoryLow === true && isStalled) return "outOfMemory";
  // Waiting for quorum may be a symptom: the agent also reports it when its own etcd hangs.
  const isMeantToRun = service !== "inactive" || row.crashLoop !== undefined;
  const isSymptom = isMeantToRun && ["quorum", "network"].includes(agent?.wait ?? "");
  if (agent?.state === "waiting" && !isSymptom) return "waiting";
  if (row.crashLoop !== undefined && role === null)
    return row.crashLoop.isApplying && !doOthersServe ? "badEntry" : "crashing";
  if (role === null && service === "active")
    return row.isDefragmenting ? "defragmenting" : "frozen";
  if (agent?.state === "failing") return "agentFails";
  if (role === "learner") return "catchingUp";
  if (role !== null) return doOthersServe ? "cutOff" : "noQuorum";
  if (agent?.state === "starting") return "starting";
  if (service === "unknown") return "unknown";
  // A starting etcd does not answer clients until it has a quorum.
  return service === "activating" && isSymptom && !doOthersServe && !isOnlyVoter
    ? "noQuorum"
    : "etcdDown";
}

function classifyClusterHealth(
  members: readonly MemberDiagnosis[],
  membership: ClusterMembership,
): ClusterHealthVerdict {
  const count = (wanted: MemberCondition): number =>
    members.filter(({ cause }) => cause === wanted).length;
  if (new Set(members.flatMap(({ row }) => row.clusterId ?? [])).size > 1) return "split";
  if (count("healthy") === members.length) return "healthy";
  if (members.every(isHealthUnknown)) return "unknown";
  if (count("corrupt") > 0) return "corrupt";
  if (count("databaseFull") > 0) return "databaseFull";
  if (count("healthy") + count("connectionLimit") > 0) return "degraded";
  if (count("clientsBlocked") > 0) return "clientsBlocked";
  return isMajority(countVotes(members, membership).unknown, membership.voters)
    ? "maybeDown"
    : "down";
}

function listClusterWarnings(
  { members: rows, expiry, launchBlockers = {} }: ClusterStatusFacts,
  { unexpected }: ClusterMembership,
  now: number,
): ClusterWarning[] {
  const [drill] = pickNewest(
    rows.map(({ upkeep }) => upkeep?.drill),
    ({ at }) => at,
  );
  const isExpired = expiry !== undefined && expiry.endsAt < now;
  const hasMoreMembers =
    unexpected.length > 0 || rows.some(({ memberCount = 0 }) => memberCount > rows.length);
  const blocked = rows
    .filter(({ name, hasNoSuccessor }) => name in launchBlockers || hasNoSuccessor === true)
    .map(({ name }) => name);
  return [
    ...(hasMoreMembers ? [{ kind: "membersUnexpected" } as const] : []),
    ...(isExpired ? [{ kind: "certificateExpired", name: expiry.name } as const] : []),
    ...rows.flatMap(({ name: member, isAgentStopped, isRootDiskFull, crashLoop }) => [
      ...(crashLoop === undefined ? [] : [{ kind: "crashing", member } as const]),
      ...(isAgentStopped === true ? [{ kind: "agentStopped", member } as const] : []),
      ...(isRootDiskFull === true ? [{ kind: "rootDiskFull", member } as const] : []),
    ]),
    ...(blocked.length > 0 ? [{ kind: "cannotLaunch", members: blocked } as const] : []),
    ...(drill?.ok === false ? [{ kind: "drillFailed" } as const] : []),
    ...rows.flatMap(({ name: member, upkeep }) =>
      Object.keys(upkeep?.problems ?? {}).map(
        (task) => ({ kind: "upkeepFailed", member, task }) as const,
      ),
    ),
  ];
}
