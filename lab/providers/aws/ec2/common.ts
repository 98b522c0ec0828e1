/** Tagging and retry settings that EC2's resources share. */

import type { ResourceType } from "@aws-sdk/client-ec2";

import { retagging, toTagList, type Tags } from "../awsResource.ts";

/** Tags to create a resource with. */
export function tagSpecifications(type: ResourceType, tags: Tags) {
  return Object.keys(tags).length === 0
    ? {}
    : { TagSpecifications: [{ ResourceType: type, Tags: toTagList(tags) }] };
}

/** Changes the tags of anything in EC2. */
export const retagEc2 = retagging(
  (aws, id, tags) => aws.ec2.createTags({ Resources: [id], Tags: toTagList(tags) }),
  (aws, id, keys) => aws.ec2.deleteTags({ Resources: [id], Tags: keys.map((Key) => ({ Key })) }),
);

/** How long the real provider waits until nothing depends on a resource any more, seconds. */
export const dependants = { codes: ["DependencyViolation"], seconds: 20 * 60 } as const;
