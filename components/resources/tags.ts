/** Computes the tags of machines, volumes and bucket objects. */

import * as pulumi from "@pulumi/pulumi";

import { ownerTagKeys, maxS3ObjectTags } from "../contract/names/tags.ts";

export type InputTags = Record<string, pulumi.Input<string>>;

/** Tags for resources that a plain `tags` argument does not cover. */
export interface ExtraTags {
  /**
   * The cluster's tags merged with the provider's default tags, for resources that Pulumi does not
   * create: instances, their disks, and replacements for lost volumes.
   */
  readonly launched: pulumi.Output<Record<string, string>>;
  /** Tags and encryption arguments for every object that Pulumi uploads to the bucket. */
  readonly object: {
    /**
     * The bucket's default key, named explicitly because some accounts deny uploads that do not
     * specify encryption.
     */
    readonly kmsKeyId: pulumi.Output<string>;
    readonly tags?: InputTags;
    readonly overrideProvider: pulumi.Output<{ defaultTags: { tags: InputTags } } | undefined>;
  };
}

/** `defaults` are the provider's default tags; `keyArn` is the bucket's KMS key. */
export function buildExtraTags(
  tags: InputTags,
  objectTags: InputTags,
  defaults: pulumi.Output<Readonly<Record<string, string>>>,
  keyArn: pulumi.Output<string>,
): ExtraTags {
  return {
    launched: pulumi.all([defaults, tags]).apply(([theirs, ours]) => ({ ...theirs, ...ours })),
    object: {
      kmsKeyId: keyArn,
      ...(Object.keys(objectTags).length === 0 ? {} : { tags: objectTags }),
      // Drop the provider's default tags if they would exceed S3's limit of tags per object.
      overrideProvider: defaults.apply((theirs) =>
        Object.keys({ ...theirs, ...objectTags }).length > maxS3ObjectTags
          ? { defaultTags: { tags: {} } }
          : undefined,
      ),
    },
  };
}

/**
 * Tags for a member's resources: `Name` for people, the cluster and member tags for IAM conditions.
 */
export function buildMemberTags<Value>(
  tags: Record<string, Value>,
  cluster: string,
  member: string,
): Record<string, Value | string> {
  return {
    ...tags,
    Name: `${cluster}-${member}`,
    [ownerTagKeys.cluster]: cluster,
    [ownerTagKeys.member]: member,
  };
}
