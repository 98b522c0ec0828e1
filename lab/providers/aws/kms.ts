/** KMS keys and aliases. */

import { flag, number, text } from "../shared/schema.ts";
import { awsResource, retagging, completing, given, textOf, type Tags } from "./awsResource.ts";
import type { Aws } from "./environment.ts";
import { propagationSeconds, whileBusy } from "./waiting.ts";

const missing = ["NotFoundException"];
const unknownYet = ["MalformedPolicyDocumentException"];

/** aws.kms.Key, symmetric */
export const key = awsResource({
  type: "aws:kms/key:Key",
  fields: {
    description: text(),
    policy: text(),
    enableKeyRotation: flag(),
    deletionWindowInDays: number(),
  },
  computed: ["arn", "keyId", "policy", "isEnabled", "multiRegion"],
  defaults: {
    bypassPolicyLockoutSafetyCheck: false,
    customerMasterKeySpec: "SYMMETRIC_DEFAULT",
    keyUsage: "ENCRYPT_DECRYPT",
  },
  normalize: (inputs) => ({
    description: "Managed by Pulumi",
    enableKeyRotation: false,
    ...inputs,
  }),
  missing: [...missing, "KMSInvalidStateException"],
  retag: retagging(
    (aws, id, tags) => aws.kms.tagResource({ KeyId: id, Tags: tagList(tags) }),
    (aws, id, keys) => aws.kms.untagResource({ KeyId: id, TagKeys: keys }),
  ),
  create: async (inputs, { aws, tags, context }) => {
    // A role that was just made is not known everywhere at once.
    const { KeyMetadata } = await whileBusy(unknownYet, context, propagationSeconds, () =>
      aws.kms.createKey({
        Description: inputs.description,
        Policy: inputs.policy,
        Tags: tagList(tags),
      }),
    );
    const id = given(KeyMetadata?.KeyId, "the key's id");
    return completing(id, async () => {
      if (inputs.enableKeyRotation === true) {
        await aws.kms.enableKeyRotation({ KeyId: id });
      }
    });
  },
  read: async (id, _state, aws) => {
    const { KeyMetadata: found } = await aws.kms.describeKey({ KeyId: id });
    if (found === undefined || found.KeyState === "PendingDeletion") {
      return undefined;
    }
    const [policy, rotation, tags] = await Promise.all([
      aws.kms.getKeyPolicy({ KeyId: id, PolicyName: "default" }),
      aws.kms.getKeyRotationStatus({ KeyId: id }),
      aws.kms.listResourceTags({ KeyId: id }),
    ]);
    return {
      arn: found.Arn,
      keyId: found.KeyId,
      description: found.Description,
      isEnabled: found.Enabled,
      multiRegion: found.MultiRegion ?? false,
      policy: policy.Policy,
      enableKeyRotation: rotation.KeyRotationEnabled ?? false,
      tagsAll: Object.fromEntries(
        (tags.Tags ?? []).map(({ TagKey, TagValue }) => [TagKey ?? "", TagValue ?? ""]),
      ),
    };
  },
  update: async ({ id, news, changed }, { aws, context }) => {
    if (changed.has("description")) {
      await aws.kms.updateKeyDescription({ KeyId: id, Description: news.description ?? "" });
    }
    if (changed.has("policy")) {
      await whileBusy(unknownYet, context, propagationSeconds, () =>
        aws.kms.putKeyPolicy({ KeyId: id, PolicyName: "default", Policy: news.policy }),
      );
    }
    if (changed.has("enableKeyRotation")) {
      await (news.enableKeyRotation === true
        ? aws.kms.enableKeyRotation({ KeyId: id })
        : aws.kms.disableKeyRotation({ KeyId: id }));
    }
  },
  remove: async (id, state, { aws }) => {
    const days = state["deletionWindowInDays"];
    await aws.kms.scheduleKeyDeletion({
      KeyId: id,
      PendingWindowInDays: typeof days === "number" ? days : 30,
    });
  },
});

function tagList(tags: Tags): { TagKey: string; TagValue: string }[] {
  return Object.entries(tags).map(([TagKey, TagValue]) => ({ TagKey, TagValue }));
}

/** aws.kms.Alias */
export const alias = awsResource({
  type: "aws:kms/alias:Alias",
  fields: { name: text({ replaces: true }), targetKeyId: text({ required: true }) },
  computed: ["arn", "targetKeyArn"],
  autoname: { field: "name", maxLength: 256, prefix: "alias/" },
  missing,
  create: async (inputs, { aws }) => {
    const AliasName = inputs.name ?? "";
    await aws.kms.createAlias({ AliasName, TargetKeyId: inputs.targetKeyId });
    return AliasName;
  },
  read: async (id, state, aws) => {
    const found = await findAlias(aws, id);
    if (found?.TargetKeyId === undefined) {
      return undefined;
    }
    const { KeyMetadata } = await aws.kms.describeKey({ KeyId: found.TargetKeyId });
    // The program may name the key by its ARN; that is not another key.
    const named = textOf(state, "targetKeyId");
    return {
      arn: found.AliasArn,
      name: found.AliasName,
      targetKeyArn: KeyMetadata?.Arn,
      targetKeyId: named === KeyMetadata?.Arn ? named : found.TargetKeyId,
    };
  },
  update: async ({ id, news }, { aws }) => {
    await aws.kms.updateAlias({ AliasName: id, TargetKeyId: news.targetKeyId });
  },
  remove: async (id, _state, { aws }) => {
    await aws.kms.deleteAlias({ AliasName: id });
  },
});

async function findAlias(aws: Aws, name: string) {
  let Marker: string | undefined;
  do {
    const page = await aws.kms.listAliases({ Marker });
    const found = page.Aliases?.find(({ AliasName }) => AliasName === name);
    if (found !== undefined) {
      return found;
    }
    Marker = page.NextMarker;
  } while (Marker !== undefined);
  return undefined;
}
