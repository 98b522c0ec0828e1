/** Computes the tags of machines, volumes and bucket objects. */

import * as pulumi from "@pulumi/pulumi";

import { identityTags, mostObjectTags } from "../contract/tags.ts";

/** Tags that a program gives. */
export type GivenTags = Record<string, pulumi.Input<string>>;

/** Tags beside the `tags` that the program gives a resource. */
export interface FurtherTags {
  /**
   * The cluster's tags and the provider's default tags. The provider adds its own to what it creates, but AWS and the agents create more:
   * machines, their disks, and replacements for lost volumes.
   */
  readonly launched: pulumi.Output<Record<string, string>>;
  /** Arguments of every object in the bucket. */
  readonly object: {
    /** The bucket would take this key anyway, but some accounts refuse a put that does not name its encryption. */
    readonly kmsKeyId: pulumi.Output<string>;
    readonly tags?: GivenTags;
    readonly overrideProvider: pulumi.Output<{ defaultTags: { tags: GivenTags } } | undefined>;
  };
}

/** Puts them together. `defaults` are the provider's, `keyArn` is the bucket's key. */
export function furtherTags(
  tags: GivenTags,
  objectTags: GivenTags,
  defaults: pulumi.Output<Readonly<Record<string, string>>>,
  keyArn: pulumi.Output<string>,
): FurtherTags {
  return {
    launched: pulumi.all([defaults, tags]).apply(([theirs, ours]) => ({ ...theirs, ...ours })),
    object: {
      kmsKeyId: keyArn,
      ...(Object.keys(objectTags).length === 0 ? {} : { tags: objectTags }),
      // S3 refuses an object with too many tags, and the provider's default tags count.
      overrideProvider: defaults.apply((theirs) =>
        Object.keys({ ...theirs, ...objectTags }).length > mostObjectTags
          ? { defaultTags: { tags: {} } }
          : undefined,
      ),
    },
  };
}

/** Tags of a member's resources, for people (Name) and for IAM conditions (the others). */
export function memberTags<Value>(
  tags: Record<string, Value>,
  cluster: string,
  member: string,
): Record<string, Value | string> {
  return {
    ...tags,
    Name: `${cluster}-${member}`,
    [identityTags.cluster]: cluster,
    [identityTags.member]: member,
  };
}
