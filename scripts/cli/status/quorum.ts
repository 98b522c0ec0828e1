/** Describes a cluster's quorum, as it is and as a plan leaves it. */

import { describeMemberCondition } from "./memberConditions.ts";
import { countVotes, isInQuorum, isMajority, type ClusterDiagnosis } from "./diagnosis.ts";
import { hasEverStarted, type ClusterMembership } from "./membership.ts";

/** As in `status --json`. */
export interface QuorumSummary extends Omit<ClusterMembership, "isKnown"> {
  readonly needed: number;
  /** The voters that are known to serve. */
  readonly serving: number;
  readonly survivesLossOf: number;
}

/** Null if etcd's member list is not known. */
export function summarizeQuorum({ members, membership }: ClusterDiagnosis): QuorumSummary | null {
  const { isKnown, ...listed } = membership;
  if (!isKnown) return null;
  const needed = Math.floor(listed.voters / 2) + 1;
  const { serving } = countVotes(members, membership);
  return { ...listed, needed, serving, survivesLossOf: Math.max(0, serving - needed) };
}

/** Lists how etcd's member list differs from the stack's members. */
export function listMembershipNotes({ membership }: ClusterDiagnosis): string[] {
  return [
    ...membership.unexpected.map((each) => {
      const name = hasEverStarted(each) ? each.name : "never started";
      return `etcd's ${each.isLearner ? "learner" : "voter"} ${each.id} (${name}, ${each.peerUrls.join(", ")}) is not in the stack`;
    }),
    ...membership.withoutVote.map((name) => `${name} is not a voter in etcd's member list`),
  ];
}

export function describeQuorum(diagnosis: ClusterDiagnosis): string {
  const quorum = summarizeQuorum(diagnosis);
  if (quorum === null) return "quorum: etcd's member list is not known";
  const { needed, voters, serving, survivesLossOf } = quorum;
  const margin = serving < needed ? "" : `; survives the loss of ${survivesLossOf || "none"}`;
  return `quorum: needs ${needed} of ${voters} voters, ${serving} known to serve${margin}`;
}

/** Says how many voters keep serving if the named members stop, and whether that is a quorum. */
export function describeRemainingQuorum(
  diagnosis: ClusterDiagnosis,
  names: readonly string[],
): string {
  const { members, membership } = diagnosis;
  const { voters, isKnown } = membership;
  const rest = members.filter(({ row }) => !names.includes(row.name));
  const { serving, unknown } = countVotes(rest, membership);
  const reasons = rest
    .filter((each) => !isInQuorum(each))
    .map((each) => `${each.row.name}: ${describeMemberCondition(each)}`)
    .join("; ");
  const risk = isMajority(serving + unknown, voters) ? "may stop" : "stops";
  const effect = isMajority(serving, voters) ? "" : `: the cluster ${risk} serving`;
  return [
    `that leaves ${serving} of ${voters} members serving${reasons && ` (${reasons})`}${effect}`,
    ...listMembershipNotes(diagnosis),
    ...(isKnown ? [] : ["etcd's member list is not known, so this counts the stack's members"]),
    ...(rest.some(({ row }) => row.contact === "metrics")
      ? [
          "not live: CloudWatch's facts can be minutes old, so fewer may serve; --operator NAME asks the members",
        ]
      : []),
  ].join("\n");
}

/** Says whether abandoning these members' volumes loses writes; undefined if it must be refused. */
export function describeVolumeLossRisk(
  { members, membership }: ClusterDiagnosis,
  names: readonly string[],
): string | undefined {
  const { voters } = membership;
  // Under a CORRUPT alarm, no member's data is known to be right.
  const intact = members.filter(({ cause }) => cause !== "corrupt");
  const rest = countVotes(
    intact.filter(({ row }) => !names.includes(row.name)),
    membership,
  );
  if (isMajority(rest.serving, voters)) {
    return "the other members have a quorum and all data, so nothing is lost";
  }
  // One member that serves proves a quorum, unless that includes a member whose volume hangs,
  // which confirms reads but no writes.
  const { serving } = countVotes(intact, membership);
  const isAnyHanging = members.some(({ cause }) => cause === "volumeHangs");
  if (isAnyHanging ? isMajority(serving, voters) : serving > 0) return undefined;
  if (intact.length < members.length) {
    return "under the CORRUPT alarm, no member's data is known to be right. Writes that only these volumes hold are LOST";
  }
  const have = isMajority(rest.serving + rest.unknown, voters) ? "may have" : "have";
  return `the other members ${have} NO QUORUM: the cluster continues from the newest copy that is left, on a volume or in the bucket. Writes that only these volumes hold are LOST`;
}
