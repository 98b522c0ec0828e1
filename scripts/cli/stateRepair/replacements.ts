/** Finds the unfinished replacements that `state repair --take-back` may undo. */

import { EC2 } from "@aws-sdk/client-ec2";
import { allMemberNames } from "../../../components/contract/names/storage.ts";
import { ownerTagKeys } from "../../../components/contract/names/tags.ts";
import { getAwsClientConfig } from "../aws/credentials.ts";
import {
  findHalfReplacedResources,
  type PulumiCheckpoint,
  type PulumiStateResource,
} from "../stack/deployment.ts";

function isMemberVolume({ urn }: PulumiStateResource): boolean {
  return urn.includes(":MemberIdentity$aws:ebs/volume:Volume::");
}

/**
 * Leaves out members' volumes that are lost or abandoned. Their replacements hold the data, and
 * undoing would mark those for deletion.
 */
export async function findUndoableReplacements(
  checkpoint: PulumiCheckpoint,
  ec2 = new EC2(getAwsClientConfig()),
): Promise<PulumiStateResource[]> {
  const olds = findHalfReplacedResources(checkpoint);
  const ids = olds.filter(isMemberVolume).flatMap(({ id }) => id ?? []);
  if (ids.length === 0) return olds;
  const { Volumes = [] } = await ec2.describeVolumes({
    Filters: [
      { Name: "volume-id", Values: ids },
      { Name: `tag:${ownerTagKeys.member}`, Values: [...allMemberNames] },
      { Name: "status", Values: ["available", "in-use"] },
    ],
  });
  return olds.filter(
    (old) => !isMemberVolume(old) || Volumes.some(({ VolumeId }) => VolumeId === old.id),
  );
}
