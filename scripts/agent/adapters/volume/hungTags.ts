/**
 * Records a volume's hangs for the member's later machines. The record is in the volume's EC2 tags,
 * because a hung volume cannot be read.
 */

import type { Volume } from "@aws-sdk/client-ec2";

import {
  formatAbandonedVolumeTag,
  hungAtTimeTagKey,
  hungOnInstanceTagKey,
  ownerTagKeys,
} from "../../../../components/contract/names/tags.ts";
import { readInstanceId } from "../aws/imds.ts";
import type { Machine } from "../machine/desiredState.ts";
import { isVolumeAttached } from "./device.ts";
import {
  describeVolume,
  findAttachment,
  isVolumeAbandoned,
  listVolumes,
  buildMemberTagFilters,
  readVolumeTag,
  tagVolume,
} from "./ec2Volumes.ts";

/** What EC2 knows of a hanging volume and of the member's earlier ones. */
export interface VolumeHangHistory {
  /** Seconds since the volume hung on another machine; Infinity if it never did. */
  readonly hungSecondsAgo: number;
  /** Seconds since the last hang of an earlier, abandoned volume; Infinity if there is none. */
  readonly abandonedSecondsAgo: number;
  readonly isAttachedHere: boolean;
  readonly isAbandoned: boolean;
}

/** Infinity for a volume without the tag. Machines' clocks may differ in either direction. */
function getSecondsSinceHang(volume: Volume | undefined): number {
  const at = Date.parse(readVolumeTag(volume, hungAtTimeTagKey) ?? "");
  return Number.isNaN(at) ? Infinity : Math.abs(Date.now() - at) / 1000;
}

/** Reads the tags of a volume, and of those that the member has abandoned. */
export async function readHangHistory(
  { clients, cluster, member }: Machine,
  volumeId: string,
): Promise<VolumeHangHistory> {
  const own = await readInstanceId();
  const volume = await describeVolume(clients, volumeId);
  const abandoned = await listVolumes(
    clients,
    buildMemberTagFilters(cluster, formatAbandonedVolumeTag(member)),
  );
  const earlier = abandoned.filter(({ VolumeId }) => VolumeId !== volumeId);
  return {
    hungSecondsAgo:
      readVolumeTag(volume, hungOnInstanceTagKey) === own ? Infinity : getSecondsSinceHang(volume),
    abandonedSecondsAgo: Math.min(...earlier.map(getSecondsSinceHang)),
    isAttachedHere:
      findAttachment(volume)?.InstanceId === own || (await isVolumeAttached(volumeId)),
    isAbandoned: isVolumeAbandoned(volume, member),
  };
}

/** Tags the volume as hung on this machine. */
export async function tagVolumeAsHung({ clients }: Machine, volumeId: string): Promise<void> {
  const tags = {
    [hungOnInstanceTagKey]: await readInstanceId(),
    [hungAtTimeTagKey]: new Date().toISOString(),
  };
  await tagVolume(clients, volumeId, tags);
}

/**
 * Tags the volume as abandoned. It stays in EC2, but the member's role can no longer attach or tag
 * it.
 */
export async function tagVolumeAsAbandoned(
  { clients, member }: Machine,
  volumeId: string,
): Promise<void> {
  await tagVolume(clients, volumeId, {
    [ownerTagKeys.member]: formatAbandonedVolumeTag(member),
    [hungAtTimeTagKey]: new Date().toISOString(),
  });
}
