/** Decides which tags the cluster's hosted zone gets. Route 53 adds or removes ten in a call, and the AWS provider makes only one. */

import type { Problem } from "../../contract/problems.ts";
import { identityTags } from "../../contract/tags.ts";

/** Most tags in one call of Route 53's `ChangeTagsForResource`. */
export const mostZoneTags = 10;

/** The keys in the order in which they get a place: the cluster's own, then the program's as it wrote them. */
function ranked(keys: readonly string[]): string[] {
  return [
    ...keys.filter((key) => key === identityTags.cluster),
    ...keys.filter((key) => key !== identityTags.cluster),
  ];
}

/**
 * The keys that the zone gets.
 * @param defaults keys of the provider's default tags, which the provider adds in any case
 */
export function zoneTagKeys(keys: readonly string[], defaults: readonly string[]): string[] {
  // The cluster's own always: a zone that exists has it, however many default tags came later.
  const room = Math.max(1, mostZoneTags - defaults.length);
  const fitting = ranked(keys)
    .filter((key) => !defaults.includes(key))
    .slice(0, room);
  return keys.filter((key) => defaults.includes(key) || fitting.includes(key));
}

/**
 * Paths for `ignoreChanges`. A zone of an earlier release may have got any number of tags, a few at a time, and could not lose more than
 * ten at once: it keeps those beyond the tenth.
 */
export function surplusTagPaths(keys: readonly string[]): string[] {
  return ranked(keys)
    .slice(mostZoneTags)
    .map((key) => `tags[${JSON.stringify(key)}]`);
}

/** What is wrong with the provider's default tags for a zone that is yet to be created. */
export function zoneTagProblems(defaults: readonly string[]): Problem[] {
  return new Set([...defaults, identityTags.cluster]).size <= mostZoneTags
    ? []
    : [
        {
          path: "aws:defaultTags",
          value: `${defaults.length} tags`,
          rule: `Route 53 takes ${mostZoneTags} tags with a new hosted zone, and one of them is the cluster's`,
          remedy: `move all but ${mostZoneTags - 1} to \`tags\`, or set hostedZone to an existing zone or to none`,
        },
      ];
}
