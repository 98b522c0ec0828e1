/**
 * Refuses a run that removes data which it is the first to protect. Pulumi retains a resource by
 * the option in its state, and a removed resource never gets this run's.
 */

import type { SettingProblem } from "../../contract/util/problems.ts";
import { listMemberNames } from "../network/layout.ts";
import type { RecordedClusterState, RunDescription } from "./runRecords.ts";

type EarlierRuns = Pick<
  RecordedClusterState,
  "lastCompleted" | "unfinishedChanges" | "members" | "shape"
>;

function listProtections(run: RunDescription): string[] {
  const values = { ...run.settings, ...run.inputs };
  return ["deletionProtection", "retainOnDelete"].filter((path) => values[path] === "true");
}

/** An unfinished run that has changed a protection may have reached only some resources. */
function mayLackProtection({ lastCompleted, unfinishedChanges = [], shape }: EarlierRuns): boolean {
  if (lastCompleted === undefined) return shape.isUnprotected === true;
  return listProtections(lastCompleted).every((path) => unfinishedChanges.includes(path));
}

export function checkLateProtection(
  earlier: EarlierRuns,
  run: RunDescription,
  size: number,
): SettingProblem[] {
  const protection = listProtections(run).join(" and ");
  if (protection === "" || !mayLackProtection(earlier)) return [];
  const refuse = (path: string, data: string): SettingProblem => ({
    path,
    rule: `this run would delete ${data} despite ${protection}, which keeps only what an earlier, finished run has protected`,
    remedy: `to keep them, let one \`pulumi up\` with ${protection} and the previous ${path} finish first; otherwise, finish this change without ${protection}`,
  });
  const staying = listMemberNames(size);
  const leaving = earlier.members.flatMap(({ name }) => (staying.includes(name) ? [] : name));
  const regionPath = "backup.secondRegion";
  const region = earlier.lastCompleted?.settings[regionPath];
  return [
    ...(leaving.length === 0
      ? []
      : [{ ...refuse("size", `the volumes of ${leaving.join(" and ")}`), value: size }]),
    ...(region === undefined || region === run.settings[regionPath]
      ? []
      : [refuse(regionPath, "the earlier copy's bucket and key")]),
  ];
}
