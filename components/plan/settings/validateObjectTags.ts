/** Validates that the members' IAM policy, which lists the keys of `objectTags`, can hold them. */

import { buildPhysicalNames } from "../../contract/names/names.ts";
import type { SettingProblem } from "../../contract/util/problems.ts";
import { getAwsPartition } from "../network/regions.ts";
import { buildMemberRolePolicy } from "../policies/iamDocuments.ts";
import { countPolicyChars, maxInlinePolicyChars } from "../policies/policyDocument.ts";
import type { ResolvedClusterOptions } from "./options.ts";

/** The runbook that evicts a member adds the inline policy `revoked`, which shares IAM's limit. */
export const revocationPolicyChars = 159;

/** IAM takes no character above U+00FF in a policy. */
const nonPolicyCharPattern = /[\u{100}-\u{10ffff}]/u;

export function validateObjectTagKeys(options: ResolvedClusterOptions): SettingProblem[] {
  const keys = Object.keys(options.objectTags);
  if (keys.length === 0) return [];
  const problems: SettingProblem[] = keys
    .filter((key) => nonPolicyCharPattern.test(key))
    .map((key) => ({
      path: `objectTags[${JSON.stringify(key)}]`,
      value: key,
      rule: "the members' IAM policy lists this key, and IAM takes only Latin-1 characters in a policy",
      remedy: "rename the tag",
    }));
  const excess = measureMemberPolicy(options) + revocationPolicyChars - maxInlinePolicyChars;
  if (excess > 0) {
    problems.push({
      path: "objectTags",
      value: keys,
      rule: `the members' IAM policy lists each key twice, and a role's policies may have ${maxInlinePolicyChars} characters`,
      remedy: `shorten the keys by ${Math.ceil(excess / 2)} characters in all, or leave one out`,
    });
  }
  return problems;
}

/** Uses placeholders of the real length for what only AWS knows. */
function measureMemberPolicy(options: ResolvedClusterOptions): number {
  const { clusterName: cluster, region } = options;
  const partition = getAwsPartition(region);
  const accountId = "0".repeat(12);
  const bucket = buildPhysicalNames(cluster, region).bucket(accountId);
  return countPolicyChars(
    buildMemberRolePolicy({
      partition,
      region,
      accountId,
      cluster,
      member: "m1",
      zone: `${region}a`,
      bucketArn: `arn:${partition}:s3:::${bucket}`,
      keyArn: `arn:${partition}:kms:${region}:${accountId}:key/${"0".repeat(36)}`,
      volumeSizeGiB: options.volumeSizeGiB,
      objectTags: Object.keys(options.objectTags),
      journal: options.backup.journalSeconds > 0,
    }),
  );
}
