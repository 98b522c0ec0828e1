/** Compares the members' recorded volumes with those in EC2. */

import type { AwsInventory } from "./inventory.ts";
import type { RequestedSettings } from "./requestedSettings.ts";
import { abortOnProblems } from "../engine/refusal.ts";
import { checkLostVolumesAdopted, type LostMemberVolume } from "../plan/changes/lostVolumes.ts";
import type { MemberSummary } from "../plan/network/layout.ts";

/** What the safety check found out about the members' volumes. */
export interface ApprovedVolumes {
  /** Volume ids by member name after the last completed run, except volumes lost since then. */
  volumes: Readonly<Record<string, string>>;
}

/** The result for a cluster without members, or while the provider's config is unknown. */
export const noApprovedVolumes: ApprovedVolumes = { volumes: {} };

export interface MemberVolumeQuery {
  inventory: AwsInventory;
  requested: RequestedSettings;
  accountId: string;
  /** The recorded members, each with its latest known volume. */
  members: readonly MemberSummary[];
  /** Volume ids by member name at the end of the last completed run. */
  lastCompletedVolumes: Readonly<Record<string, string>>;
}

/**
 * Checks the members' volumes, and aborts on a problem. Call it after the immutable settings are
 * checked: with a wrong cluster name or region, all volumes would seem lost.
 */
export async function approveMemberVolumes(query: MemberVolumeQuery): Promise<ApprovedVolumes> {
  const { members, accountId, lastCompletedVolumes } = query;
  if (members.length === 0) return noApprovedVolumes;
  const lost = await findLostVolumes(query);
  abortOnProblems(checkLostVolumesAdopted(lost, members.length, accountId));
  const volumes = Object.entries(lastCompletedVolumes).filter(
    ([name, id]) =>
      // An interrupted run may already have replaced a lost volume.
      members.some(({ volumeId }) => volumeId === id) &&
      lost.every(({ member }) => member !== name),
  );
  return { volumes: Object.fromEntries(volumes) };
}

async function findLostVolumes({
  inventory,
  requested,
  members,
}: MemberVolumeQuery): Promise<LostMemberVolume[]> {
  const there = await inventory.filterExistingVolumes(members.map(({ volumeId }) => volumeId));
  return Promise.all(
    members
      .filter(({ volumeId }) => !there.includes(volumeId))
      .map(async ({ name, volumeId }) => ({
        member: name,
        lost: volumeId,
        made: await inventory.listTaggedVolumes(requested.settings.clusterName, { member: name }),
      })),
  );
}
