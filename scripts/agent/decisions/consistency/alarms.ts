/** Decides which of etcd's alarms are real, and which the agent may disarm. */

import { moveAlarmMemberId } from "../../../../components/contract/api/moveAlarm.ts";
import type {
  EtcdAlarm,
  MemberListEntry,
  MemberList,
  MemberStatus,
} from "../../cluster/memberList.ts";
import { quorumSize } from "../../cluster/record.ts";
import type { LiveEtcdFacts } from "../facts.ts";
import type { KeyHashComparison } from "./keyHashes.ts";

/** The member id under which etcd raises CORRUPT when it cannot tell which member is wrong. */
export const unknownMemberAlarmId = "0";

/**
 * Why the agent may disarm an alarm; undefined when it must stay. It may if the alarm names an id
 * that is not a member (left in a snapshot, or by a removed member), or if CORRUPT names members
 * whose keys equal the majority's. An alarm without a member's id stands for all voters. The alarm
 * that `etcd-cluster migrate out` raised is never disarmed: all keys have moved to another etcd,
 * and writes here would be lost.
 */
export function findDisarmReason(
  { memberId, kind }: EtcdAlarm,
  members: readonly Pick<MemberListEntry, "id" | "isLearner">[],
  keys: Pick<KeyHashComparison, "alike" | "different"> | undefined,
): string | undefined {
  if (memberId === moveAlarmMemberId) {
    return undefined;
  }
  if (memberId !== unknownMemberAlarmId && !members.some(({ id }) => id === memberId)) {
    return "it is not a member";
  }
  const meant =
    memberId === unknownMemberAlarmId
      ? members.filter(({ isLearner }) => !isLearner).map(({ id }) => id)
      : [memberId];
  return kind === "Corrupt" && meant.every((id) => keys?.alike.includes(id) === true)
    ? "its keys equal those of a majority; a client may have raised the alarm"
    : undefined;
}

/** Whether a CORRUPT alarm names this member id, or names no member in particular. */
export function mayBeCorrupt(alarms: readonly EtcdAlarm[], id: string | undefined): boolean {
  return alarms.some(
    ({ kind, memberId }) =>
      kind === "Corrupt" && (memberId === id || memberId === unknownMemberAlarmId),
  );
}

/** Whether any CORRUPT alarm is raised. A member's status shows that even without a quorum. */
export function hasCorruptAlarm({ errors }: Pick<MemberStatus, "errors">): boolean {
  return errors.some((error) => error.includes("CORRUPT"));
}

interface VoterAnswer {
  readonly status: Pick<MemberStatus, "id" | "clusterId" | "leader">;
  readonly alarms: readonly EtcdAlarm[];
}

/**
 * The voters that follow a leader in this cluster, and that no alarm names. An alarm without a
 * member's id excludes none: comparing the keys shows which member is wrong.
 */
function selectHealthyVoters(
  { clusterId, members }: MemberList,
  answers: readonly VoterAnswer[],
): VoterAnswer["status"][] {
  const alarms = answers.flatMap((each) => each.alarms);
  return answers
    .map(({ status }) => status)
    .filter(
      (status) =>
        status.leader !== undefined &&
        status.clusterId === clusterId &&
        members.some(({ id, isLearner }) => id === status.id && !isLearner) &&
        !alarms.some(({ memberId }) => memberId === status.id),
    );
}

/**
 * The other members agree if a quorum of the list's voters is healthy without this member, and all
 * healthy ones hold the same keys. Only then does a damaged copy hold nothing that the others lack.
 */
export function judgePeerAgreement(
  list: MemberList,
  answers: readonly VoterAnswer[],
  { alike, different, mismatch }: KeyHashComparison,
): Pick<LiveEtcdFacts, "othersAgree" | "othersDiffer"> {
  const voters = list.members.filter(({ isLearner }) => !isLearner);
  const sound = selectHealthyVoters(list, answers);
  const isAlarmRaised = answers.some(({ alarms }) => alarms.some(({ kind }) => kind === "Corrupt"));
  return {
    othersAgree:
      sound.length >= quorumSize(voters.length) && sound.every(({ id }) => alike.includes(id)),
    ...(mismatch === undefined
      ? {}
      : { othersDiffer: { reason: mismatch, accused: different[0], isAlarmRaised } }),
  };
}
