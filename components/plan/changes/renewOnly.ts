/** Decides whether a run that may only renew certificates would do more. */

import type { SettingProblem } from "../../contract/util/problems.ts";
import { listChangeLines } from "./changeLines.ts";
import { hasChanged, type ComparedSetting, type ComparedState } from "./settingChanges.ts";

export const renewOnlyVariable = "ETCD_CLUSTER_RENEW_ONLY";

export function isRenewOnly(given = ""): boolean {
  return ["1", "true"].includes(given.trim().toLowerCase());
}

/** @param given the value of `ETCD_CLUSTER_RENEW_ONLY` */
export function checkRenewOnly(
  given: string,
  compared: readonly ComparedSetting[],
  { lastCompleted, unfinishedChanges }: ComparedState,
  isBehind: boolean,
): SettingProblem[] {
  const refuse = (rule: string, remedy: string): SettingProblem[] => [
    { path: renewOnlyVariable, value: given, rule, remedy },
  ];
  if (["", "0", "false"].includes(given.trim().toLowerCase())) return [];
  if (!isRenewOnly(given)) return refuse("1 or 0 is expected", "set it to 1, or unset it");
  const ordinaryUp = "let one `pulumi up` of the newest program finish without this variable";
  if (lastCompleted?.inputs === undefined) {
    return refuse("no completed run has recorded what this one must equal", ordinaryUp);
  }
  if (isBehind) return refuse("Pulumi's state is older than the cluster", ordinaryUp);
  if (unfinishedChanges?.length !== 0) {
    const what = unfinishedChanges?.join(", ") ?? "settings that it has not recorded";
    return refuse(`a run that changes ${what} has not finished`, ordinaryUp);
  }
  if (!compared.some(hasChanged)) return [];
  return refuse(
    "this run may only renew certificates, but it differs from the last completed one",
    "update this copy of the program and its packages to what was deployed last, or deploy the change without this variable",
  ).map((problem) => ({
    ...problem,
    table: ["It would change:", ...listChangeLines(compared).map((line) => `  ${line}`)],
  }));
}
