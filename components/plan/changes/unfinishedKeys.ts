/**
 * Checks a change of keys against the runs that did not finish. Such a run may have given its keys
 * to some machines and clients and not to others, so the next step must be safe for them all.
 */

import {
  checkCaRotationStep,
  initialCaRotation,
  isForbiddenCaRollback,
} from "../../contract/access/authorities.ts";
import { toCanonicalJson } from "../../contract/util/canonicalJson.ts";
import type { SettingProblem } from "../../contract/util/problems.ts";
import type { RecordedClusterState } from "./runRecords.ts";
import type { KeySettings } from "./transition.ts";

const authoritySettings = ["certificateAuthorities", "rootAuthorities"] as const;

/** Appends a run's keys to those of the unfinished runs, without duplicates. */
export function appendKeys(unfinished: readonly KeySettings[], keys: KeySettings): KeySettings[] {
  return [...unfinished.filter((each) => toCanonicalJson(each) !== toCanonicalJson(keys)), keys];
}

export function checkUnfinishedKeys(
  { shape, unfinishedKeys }: Pick<RecordedClusterState, "shape" | "unfinishedKeys">,
  after: KeySettings,
): SettingProblem[] {
  const refuse = (
    path: keyof KeySettings,
    rule: string,
    safe: string | number,
  ): SettingProblem => ({
    path,
    value: after[path],
    rule,
    remedy: `set it to ${safe}, and let one \`pulumi up\` finish`,
  });
  const latest = unfinishedKeys.at(-1) ?? after;
  const problems = authoritySettings.flatMap((path) => {
    const recorded = shape[path] ?? initialCaRotation;
    if (shape.isRebuilt === true) {
      const rule = `the record of the last run was rebuilt, so it is not known whether ${recorded} has reached every member`;
      return after[path] === recorded ? [] : [refuse(path, rule, recorded)];
    }
    const begun = unfinishedKeys.findLast((each) => checkCaRotationStep(each[path], after[path]));
    if (begun === undefined) return [];
    const rule = `a run that did not finish began with ${begun[path]}, which members and clients may have already, and this is no safe step from there`;
    const problem = refuse(path, rule, latest[path]);
    // Only the last step of a rotation cannot be undone.
    if (!isForbiddenCaRollback(latest[path], recorded)) return [problem];
    const remedy = `${problem.remedy}. If a member has missed the previous step, it refuses, and names the way back: \`etcd-cluster runbook a-ca-was-dropped-too-early\``;
    return [{ ...problem, remedy }];
  });
  if (after.sshKeyGeneration >= latest.sshKeyGeneration) return problems;
  const rule = `a run that did not finish began with ${latest.sshKeyGeneration}, and going back would make the replaced keys valid again`;
  return [...problems, refuse("sshKeyGeneration", rule, latest.sshKeyGeneration)];
}
