/**
 * Compares the members' revisions at the same log index. They differ for good once a member has
 * refused a transaction that the others applied, as etcd 3.5 and 3.6 can (etcd-io/etcd#18667).
 */

import { quorumSize } from "../../cluster/record.ts";
import type { RevisionBounds } from "../../cluster/revisionBounds.ts";
import type { KeyHashComparison } from "./keyHashes.ts";

/** A member's readings. `id` identifies the member to the caller, and `name` to an operator. */
export interface MemberRevisions {
  readonly id: string;
  readonly name: string;
  readonly readings: readonly RevisionBounds[];
}

/**
 * How far one member's revision is proven to be ahead of another's, at some log index. The revision
 * never falls, and one entry raises it by at most one, so readings of different indexes compare too.
 */
function measureLead(ahead: MemberRevisions, behind: MemberRevisions): number {
  const leads = ahead.readings.flatMap(({ atLeast }) =>
    behind.readings.map(({ atMost }) => {
      const entriesBetween = Math.max(0, Number(atLeast.index - atMost.index));
      return Number(atLeast.revision - atMost.revision) - entriesBetween;
    }),
  );
  return Math.max(...leads);
}

/** Readings that were taken too far apart prove neither. */
function relateRevisions(a: MemberRevisions, b: MemberRevisions): "equal" | "differ" | "unknown" {
  if (a === b) return "equal";
  const leads = [measureLead(a, b), measureLead(b, a)];
  if (leads.some((lead) => lead > 0)) return "differ";
  return leads.every((lead) => lead === 0) ? "equal" : "unknown";
}

function describeLeads(members: readonly MemberRevisions[]): string[] {
  return members.flatMap((ahead) =>
    members.flatMap((behind) => {
      const lead = ahead === behind ? 0 : measureLead(ahead, behind);
      return lead > 0 ? `${ahead.name} is ${lead} ahead of ${behind.name}` : [];
    }),
  );
}

/** As with hashes, a member is wrong only against a majority of the voters that agrees. */
export function compareRevisions(
  voters: number,
  members: readonly MemberRevisions[],
): KeyHashComparison {
  const majority = members
    .map((one) => members.filter((other) => relateRevisions(one, other) === "equal"))
    .filter((group) => group.length >= quorumSize(voters) && describeLeads(group).length === 0)
    .toSorted((a, b) => b.length - a.length)[0];
  const different = members.filter((one) =>
    majority?.every((other) => relateRevisions(one, other) === "differ"),
  );
  const leads = describeLeads(members);
  return {
    alike: (majority ?? []).map(({ id }) => id),
    different: different.map(({ id }) => id),
    ...(leads.length === 0
      ? {}
      : { mismatch: `the revisions differ at the same log index (${leads.join(", ")})` }),
    isUndecided: leads.length > 0 && majority === undefined,
  };
}
