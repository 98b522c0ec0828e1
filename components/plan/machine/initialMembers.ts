/** Computes `initialMembers`, from which agents bootstrap a cluster that has no record yet. */

import type { MemberConfig } from "../../contract/stored/memberConfig.ts";

export type InitialClusterMember = MemberConfig["initialMembers"][number];

/**
 * Lists the initial members for one member's desired state. They are remembered from the cluster's
 * creation, so that a resize changes no document.
 * The member's own entry gets its current volume, which may have been replaced. If its address has
 * changed, it was removed and added again, and is no longer an initial member.
 * @param own the member whose desired state is being built
 * @param remembered the members with which the cluster was created
 */
export function listInitialMembers(
  own: InitialClusterMember,
  remembered: readonly InitialClusterMember[],
): InitialClusterMember[] {
  const found = remembered.flatMap((each) => {
    if (each.name !== own.name) {
      return [each];
    }
    return each.address === own.address ? [own] : [];
  });
  return found.length > 0 ? found : [own];
}
