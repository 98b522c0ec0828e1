/** Checks the setting `kmsKeyArn`. */

import { kmsKeyArnPattern } from "../../contract/stored/memberConfig.ts";
import type { SettingProblem } from "../../contract/util/problems.ts";

/**
 * Checks the ARN of a user's own KMS key. An alias is refused, because IAM policies must name the
 * key itself.
 */
export function checkKmsKeyArn(arn: unknown, region: string): SettingProblem | undefined {
  if (typeof arn !== "string") {
    return undefined;
  }
  const [, , , keyRegion] = arn.split(":");
  const common = { path: "kmsKeyArn", value: arn };
  if (!kmsKeyArnPattern.test(arn)) {
    return {
      ...common,
      rule: "this is not the ARN of a KMS key; an alias will not do",
      remedy:
        "give one like arn:aws:kms:eu-central-1:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab",
    };
  }
  return keyRegion === region
    ? undefined
    : {
        ...common,
        rule: `the key is in ${keyRegion ?? ""}, but disks in ${region} need a key in ${region}`,
        remedy: "use a key in the cluster's region",
      };
}
