/** Decides which of etcd's alarms are real, and which the agent may disarm. */

import type {
  Alarm,
  KeyHash,
  ListedMember,
  MemberList,
  MemberStatus,
} from "../cluster/memberList.ts";
import { quorumOf } from "../cluster/record.ts";

/** The id under which etcd raises CORRUPT when members differ and it cannot tell which of them is wrong. */
const anyMember = "0";

/** The id under which `etcd-cluster migrate out` raises CORRUPT, to stop all writes here for good (scripts/cli/migration/stop.ts). It spells "moved". */
const movedAway = "6d6f766564";

/** The voters whose keys equal those of a majority, and those whose keys differ. */
export interface ComparedKeys {
  readonly alike: readonly string[];
  readonly different: readonly string[];
}

/** Compares hashes made at one revision. Undefined while no majority agrees. A voter that did not answer is in neither list. */
export function comparedKeys(
  voters: readonly string[],
  hashes: ReadonlyMap<string, KeyHash>,
): ComparedKeys | undefined {
  const answered = voters.filter((id) => hashes.has(id));
  const same = (a: string, b: string): boolean =>
    hashes.get(a)?.hash === hashes.get(b)?.hash &&
    hashes.get(a)?.compactRevision === hashes.get(b)?.compactRevision;
  const alikeTo = (id: string): string[] => answered.filter((other) => same(id, other));
  const alike = answered.map(alikeTo).find((ids) => ids.length >= quorumOf(voters.length));
  return alike && { alike, different: answered.filter((id) => !alike.includes(id)) };
}

/**
 * Why the agent may disarm an alarm; undefined when it must stay. It may if the alarm names an id that is not a member (left in a snapshot,
 * or by a removed member), or if CORRUPT names members whose keys equal the majority's. An alarm without a member's id stands for all
 * voters. The alarm that `etcd-cluster migrate out` raised is never disarmed: all keys have moved to another etcd, and writes here would be lost.
 */
export function whyDisarm(
  { memberId, kind }: Alarm,
  members: readonly Pick<ListedMember, "id" | "isLearner">[],
  keys: ComparedKeys | undefined,
): string | undefined {
  if (memberId === movedAway) {
    return undefined;
  }
  if (memberId !== anyMember && !members.some(({ id }) => id === memberId)) {
    return "it is not a member";
  }
  const meant =
    memberId === anyMember
      ? members.filter(({ isLearner }) => !isLearner).map(({ id }) => id)
      : [memberId];
  return kind === "Corrupt" && meant.every((id) => keys?.alike.includes(id) === true)
    ? "its keys equal those of a majority; a client may have raised the alarm"
    : undefined;
}

/** Whether the data of the member with this id may be wrong: CORRUPT names it, or no member in particular. */
export function mayBeCorrupt(alarms: readonly Alarm[], id: string | undefined): boolean {
  return alarms.some(
    ({ kind, memberId }) => kind === "Corrupt" && (memberId === id || memberId === anyMember),
  );
}

/**
 * The voters that are certainly healthy: each follows a leader in this cluster, and no alarm names it. An alarm without a member's id names
 * them all.
 */
export function soundVoters(
  { clusterId, members }: MemberList,
  answers: readonly { readonly status: MemberStatus; readonly alarms: readonly Alarm[] }[],
): MemberStatus[] {
  const alarms = answers.flatMap((each) => each.alarms);
  return answers
    .map(({ status }) => status)
    .filter(
      (status) =>
        status.leader !== undefined &&
        status.clusterId === clusterId &&
        members.some(({ id, isLearner }) => id === status.id && !isLearner) &&
        !alarms.some(({ memberId }) => memberId === status.id || memberId === anyMember),
    );
}
