/**
 * Decides which set-aside folders expire. A folder can hold the only copy of acknowledged writes,
 * so it expires only if an operator's restore replaced it in a serving, consistent cluster.
 */

import { dataVolumeMountPoint } from "../../../../components/contract/names/machinePaths.ts";
import { dayMs } from "../../../../components/contract/util/dayMs.ts";
import type { MemberStatus } from "../../cluster/memberList.ts";
import type { RestoreEvidence } from "../../cluster/restoreEvidence.ts";
import type { InspectedSetAsideFolder } from "../../cluster/volumeMarker.ts";
import { hasCorruptAlarm } from "../consistency/alarms.ts";
import type { KeyHashComparison } from "../consistency/keyHashes.ts";
import type { AgentFacts } from "../facts.ts";

/** Whether this member's keys equal a majority's, and no member's differ. */
export function areKeysUndisputed({ alike, mismatch }: KeyHashComparison, id: string): boolean {
  return alike.includes(id) && mismatch === undefined;
}

/**
 * Whether etcd stops for the restore of the evidence, and nothing has cast doubt on its keys since.
 * It needs no quorum now, because the other members may have stopped first.
 */
export function isCleanStopForRestore(
  { token }: RestoreEvidence,
  { self: { restoreRequest }, live }: AgentFacts,
  status: Pick<MemberStatus, "errors"> | undefined,
): boolean {
  return (
    restoreRequest?.token === token &&
    !restoreRequest.isAbandoned &&
    live.mismatch === undefined &&
    status !== undefined &&
    !hasCorruptAlarm(status)
  );
}

/**
 * Whether the roll call for which etcd stopped has led straight to the record's generation, with
 * the operator's source. If the operator's command dies, an automatic recovery may end it instead.
 */
export function isReplacedByOperator(
  { source, epoch }: RestoreEvidence,
  { disk, record: view }: AgentFacts,
): boolean {
  if (disk.kind !== "data" || view.kind !== "present" || epoch === undefined) return false;
  const { record } = view;
  return (
    disk.damage === undefined &&
    disk.held === epoch &&
    record.epoch === epoch + 1 &&
    record.generation === disk.marker.generation + 1 &&
    record.source.kind === "snapshot" &&
    record.source.key === source
  );
}

export function buildSetAsideName(generation: number, now: Date): string {
  return `set-aside-${generation}-${now.toISOString().replaceAll(":", "")}`;
}

/** The age by the folder's name; NaN if that has no time. */
function computeAgeDays({ folder }: InspectedSetAsideFolder, now: number): number {
  const [, hour, minute, second] = /^set-aside-\d+-(.{10}T\d\d)(\d\d)([\d.]+Z)$/.exec(folder) ?? [];
  return (now - Date.parse([hour, minute, second].join(":"))) / dayMs;
}

/**
 * The folders to delete. The clock decides only when: it makes no folder expire that would not.
 * @param provenGeneration the generation in which this member serves, if it has proven a backup of it
 */
export function selectExpiredFolders(
  folders: readonly InspectedSetAsideFolder[],
  provenGeneration: number | undefined,
  keepDays: number | undefined,
  now: number,
): string[] {
  if (provenGeneration === undefined || keepDays === undefined) return [];
  return folders
    .filter(({ isMarked, isDiverged }) => isMarked && !isDiverged)
    .filter((each) => each.generation < provenGeneration && computeAgeDays(each, now) >= keepDays)
    .map(({ folder }) => folder);
}

/** The notice for `status` about old folders that never expire. Diverged ones have their own. */
export function describeKeptFolders(
  folders: readonly InspectedSetAsideFolder[],
  keepDays: number | undefined,
  now: number,
): string | undefined {
  if (keepDays === undefined) return undefined;
  const kept = folders
    .filter(({ isMarked, isDiverged }) => !isMarked && !isDiverged)
    .filter((each) => !(computeAgeDays(each, now) < keepDays))
    .map(({ folder }) => `${dataVolumeMountPoint}/${folder}`);
  return kept.length === 0
    ? undefined
    : `old data stays in ${kept.join(" and ")} until you delete it, because it may hold writes that the cluster lacks: \`etcd-cluster runbook delete-data-that-was-set-aside\``;
}
