/** Finds the members that this run or an earlier one has removed. */

import { planMemberRemovals, type MemberRemovals } from "../plan/changes/removedMembers.ts";
import type { RecordedClusterState } from "../plan/changes/runRecords.ts";
import type { AwsInventory } from "./inventory.ts";

/** Where the state does not say which members were removed, their objects in the bucket do. */
export async function findMemberRemovals(
  inventory: AwsInventory,
  bucket: string,
  { members, memberNames, removedMembers }: RecordedClusterState,
  size: number,
): Promise<MemberRemovals> {
  const isUnrecorded = removedMembers === undefined && memberNames.length > 0;
  const writers = isUnrecorded ? await inventory.listMembersWithData(bucket) : [];
  const others = [...members.map(({ name }) => name), ...writers];
  return planMemberRemovals(removedMembers ?? {}, others, size);
}
