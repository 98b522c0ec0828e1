/** Lists the members with which a cluster begins. */

import type { MemberConfig } from "../../contract/memberConfig.ts";

/** One of the members with which a cluster begins. */
export type FirstMember = MemberConfig["initialMembers"][number];

/**
 * The members with which the cluster began, as a desired state lists them. They are remembered from the cluster's creation, so that a
 * resize changes no document. Once there is a cluster record, they are no longer read.
 *
 * The member's own entry has its current volume, which may have been replaced. If its address has changed, it was removed and added again
 * later, and is not a first member.
 * @param own the member whose desired state it is
 * @param remembered the members with which the cluster began
 */
export function firstMembersFor(
  own: FirstMember,
  remembered: readonly FirstMember[],
): FirstMember[] {
  const found = remembered.flatMap((each) => {
    if (each.name !== own.name) {
      return [each];
    }
    return each.address === own.address ? [own] : [];
  });
  return found.length > 0 ? found : [own];
}
