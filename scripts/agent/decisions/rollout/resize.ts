/**
 * Decides the next step of adding or removing members, one at a time. A member enters the roster
 * before etcd knows it, and leaves the roster only after every remaining voter has applied its
 * removal.
 */

import { compareMemberNames, type NamedMemberEntry } from "../../cluster/memberList.ts";
import type { ClusterRecord, StartingMember } from "../../cluster/record.ts";

export interface DesiredMember extends StartingMember {
  readonly address: string;
}

/** The member list that a member's own endpoint returned to a linearizable read. */
export type MemberListView =
  { readonly clusterId: string; readonly ids: readonly string[] } | { readonly failure: string };

/** The inputs of a resize step; gathered again before each step. */
export interface ResizeFacts {
  readonly record: ClusterRecord;
  /** Generation of the answering etcd's data; its answers hold for that generation only. */
  readonly generation: number;
  readonly desired: readonly DesiredMember[];
  readonly clusterId: string;
  readonly leader?: string;
  /** etcd's members, by a linearizable read. */
  readonly members: readonly NamedMemberEntry[];
  /** The member list as each voter's own endpoint returns it, by member name. */
  readonly views: ReadonlyMap<string, MemberListView>;
  /** Members that are not healthy, by name, each with the reason; alarms included. */
  readonly unhealthy: ReadonlyMap<string, string>;
}

export type ResizeStep =
  | { readonly kind: "done" }
  /** Add the member to the roster, and put every roster member into `joined`. */
  | { readonly kind: "enter"; readonly member: DesiredMember }
  /** Mark the member as `leaving` in the roster. */
  | { readonly kind: "leave"; readonly name: string }
  /** Ask the leader to hand leadership to this id. */
  | { readonly kind: "handOver"; readonly from: string; readonly to: string }
  /** Remove an id from etcd's member list. */
  | { readonly kind: "remove"; readonly id: string; readonly name?: string }
  /** Remove a name from the roster. */
  | { readonly kind: "drop"; readonly name: string }
  | { readonly kind: "wait"; readonly needs: string }
  | { readonly kind: "refuse"; readonly name: ResizeRefusal; readonly reason: string };

/** Names of refusals, for runbooks. */
export type ResizeRefusal =
  "rollCall" | "notFormed" | "otherGeneration" | "unhealthy" | "tooFew" | "inconsistent";

const refuseResize = (name: ResizeRefusal, reason: string): ResizeStep => ({
  kind: "refuse",
  name,
  reason,
});

/**
 * Decides the next step. The newest members leave first; missing members are added in the
 * configured order.
 */
export function planResizeStep(facts: ResizeFacts): ResizeStep {
  return (
    findResizeBlocker(facts) ??
    planStrayLearnerRemoval(facts) ??
    continueMemberRemoval(facts) ??
    planScaleUp(facts) ??
    planScaleDown(facts) ?? { kind: "done" }
  );
}

function findResizeBlocker({
  record,
  generation,
  desired,
  members,
}: ResizeFacts): ResizeStep | undefined {
  if (record.phase !== "open") {
    return refuseResize("rollCall", `a roll call is under way (epoch ${record.epoch})`);
  }
  if (!record.formed) {
    return refuseResize("notFormed", `generation ${record.generation} has not formed yet`);
  }
  if (generation !== record.generation) {
    return refuseResize(
      "otherGeneration",
      `etcd here runs generation ${generation}, but the cluster record is at ${record.generation}`,
    );
  }
  if (desired.length === 0) {
    return refuseResize("tooFew", "the cluster must keep at least one member");
  }
  const moved = record.roster.find(({ name, address }) =>
    desired.some((each) => each.name === name && each.address !== address),
  );
  if (moved !== undefined) {
    return refuseResize(
      "inconsistent",
      `the address of ${moved.name} cannot change from ${moved.address}`,
    );
  }
  const stranger = members.find(
    ({ name, isLearner }) =>
      !isLearner && !record.roster.some((entry) => name !== undefined && entry.name === name),
  );
  return stranger === undefined
    ? undefined
    : refuseResize("inconsistent", `etcd has a voter ${stranger.id} that is not in the roster`);
}

/**
 * Removes a learner that is not in the roster: it was rejoining while its member was removed, and
 * would never be promoted.
 */
function planStrayLearnerRemoval({ record, members }: ResizeFacts): ResizeStep | undefined {
  const one = members.find(
    ({ name, isLearner }) => isLearner && !record.roster.some((entry) => entry.name === name),
  );
  return one === undefined ? undefined : { kind: "remove", id: one.id };
}

/** Continues the removal of a member that is marked as leaving. */
function continueMemberRemoval(facts: ResizeFacts): ResizeStep | undefined {
  const { record, members } = facts;
  const leaving = record.roster.find((entry) => entry.leaving === true);
  if (leaving === undefined) {
    return undefined;
  }
  const listed = members.filter(({ name }) => name === leaving.name);
  const [first] = listed;
  if (first !== undefined) {
    return (
      refuseIfUnhealthy(facts, leaving.name) ??
      planLeaderTransfer(facts, listed) ?? { kind: "remove", id: first.id, name: leaving.name }
    );
  }
  return planDropFromRoster(facts, leaving.name);
}

/** All members but the leaving one must be healthy, or the removal might cost the quorum. */
function refuseIfUnhealthy(
  { record, unhealthy }: ResizeFacts,
  except?: string,
): ResizeStep | undefined {
  const [one] = [...unhealthy].filter(
    ([name]) => name !== except && record.roster.some((entry) => entry.name === name),
  );
  return one === undefined ? undefined : refuseResize("unhealthy", `${one[0]}: ${one[1]}`);
}

function planLeaderTransfer(
  { leader, members, record, desired }: ResizeFacts,
  listed: readonly NamedMemberEntry[],
): ResizeStep | undefined {
  const from = listed.find(({ id }) => id === leader);
  if (from === undefined) {
    return undefined;
  }
  const others = members.filter(
    ({ name, isLearner }) =>
      !isLearner && record.roster.some((entry) => entry.name === name && entry.leaving !== true),
  );
  // Prefer a member that stays, or leadership would have to move again.
  const stays = others.find(({ name }) => desired.some((each) => each.name === name)) ?? others[0];
  return stays === undefined
    ? refuseResize("tooFew", "no other member can lead")
    : { kind: "handOver", from: from.id, to: stays.id };
}

/**
 * The name leaves the roster only when every remaining voter has applied the removal. Otherwise a
 * survivor whose log lacks the removal would still count the removed member as a voter, but no roll
 * call would wait for that member.
 */
function planDropFromRoster({ members, views, clusterId }: ResizeFacts, name: string): ResizeStep {
  for (const voter of members) {
    if (voter.isLearner) {
      continue;
    }
    const view = voter.name === undefined ? undefined : views.get(voter.name);
    const who = voter.name ?? voter.id;
    if (view === undefined || "failure" in view) {
      return {
        kind: "wait",
        needs: `${who} to confirm the removal of ${name}: ${view?.failure ?? "no result"}`,
      };
    }
    if (view.clusterId !== clusterId) {
      return refuseResize("inconsistent", `${who} is in another cluster`);
    }
    if (view.ids.some((id) => !members.some((each) => each.id === id))) {
      return { kind: "wait", needs: `${who} to apply the removal of ${name}` };
    }
  }
  return { kind: "drop", name };
}

function planScaleUp(facts: ResizeFacts): ResizeStep | undefined {
  const { record, desired, members } = facts;
  for (const { name } of record.roster) {
    if (
      desired.some((each) => each.name === name) &&
      !members.some((each) => each.name === name && !each.isLearner)
    ) {
      return { kind: "wait", needs: `${name} to become a voter` };
    }
  }
  const missing = desired.find(({ name }) => !record.roster.some((entry) => entry.name === name));
  if (missing === undefined) {
    return undefined;
  }
  return refuseIfUnhealthy(facts) ?? { kind: "enter", member: missing };
}

function planScaleDown(facts: ResizeFacts): ResizeStep | undefined {
  const { record, desired } = facts;
  const [surplus] = record.roster
    .filter(({ name }) => !desired.some((each) => each.name === name))
    .sort((one, other) => compareMemberNames(other.name, one.name));
  if (surplus === undefined) {
    return undefined;
  }
  return refuseIfUnhealthy(facts, surplus.name) ?? { kind: "leave", name: surplus.name };
}
