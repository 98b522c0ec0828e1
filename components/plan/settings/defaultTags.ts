/** Checks the AWS provider's default tags. */

import type { SettingProblem } from "../../contract/util/problems.ts";
import { ownerTagKeys } from "../../contract/names/tags.ts";

const maxTagsPerResource = 50;

/**
 * Checks the provider's default tags together with the cluster's. AWS would report a clash only
 * when it creates the IAM roles, with half the cluster built.
 * @param given the keys of the `tags` setting, which are already validated
 */
export function checkProviderDefaultTags(
  defaults: Readonly<Record<string, string>>,
  given: readonly string[],
): SettingProblem[] {
  const path = "aws:defaultTags";
  const keys = ["Name", ...Object.values(ownerTagKeys), ...given];
  const found: SettingProblem[] = [];
  for (const key of Object.keys(defaults).filter((each) => !keys.includes(each))) {
    const other = keys.find((each) => each.toLowerCase() === key.toLowerCase());
    if (other !== undefined) {
      found.push({
        path,
        value: key,
        rule: `roles get the provider's default tags too, and IAM does not distinguish this key from ${other}`,
        remedy: "write both the same way",
      });
    }
    keys.push(key);
  }
  if (keys.length > maxTagsPerResource) {
    found.push({
      path,
      value: `${keys.length} tags`,
      rule: `with the cluster's own tags there are more than the ${maxTagsPerResource} that a resource can have`,
      remedy: "leave some out, there or in `tags`",
    });
  }
  return found;
}
