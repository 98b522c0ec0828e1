/**
 * Lets backups, archived log and sources expire, up to the backup that this member has proven. The
 * tags also expire objects in the bucket's copies, so that backup must have reached those.
 */

import {
  backupExpiryTag,
  bucketKeys,
  keepDaysMetadataField,
} from "../../../components/contract/names/storage.ts";
import { toCanonicalJson } from "../../../components/contract/util/canonicalJson.ts";
import { ignoreNotFound } from "../adapters/aws/objectStore.ts";
import { writeFileDurably } from "../adapters/os/files.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { tagArchiveForExpiry } from "../archive/list.ts";
import { hasReachedCopies, isBackupCopied, tagBackupsForExpiry } from "../backup/store.ts";
import { listUnprovenBackups } from "../backup/unproven.ts";
import { parseBackupKey } from "../cluster/backupKey.ts";
import { selectExpirableSources } from "../decisions/backup/copyExpiry.ts";
import { drillTimesSchema, trackDrillTimes } from "../decisions/backup/proof.ts";
import type { BackupThinningInputs } from "../decisions/backup/thinning.ts";
import {
  confirmedGeneration,
  findUncopiedProof,
  planArchiveExpiry,
  planSourceExpiry,
  planThinning,
} from "../decisions/upkeep/upkeepPlan.ts";
import { limitThinningToCopies } from "./backupCopy.ts";
import type { UpkeepObservation } from "./observe.ts";
import { keepDaysSchema, readStateFile, type UpkeepState } from "./upkeepState.ts";

/** Keeps the drills' times on the data volume too, because weekly reboots would hide a bad week. */
export async function updateDrillTimes(
  view: UpkeepObservation,
  state: UpkeepState,
): Promise<Pick<UpkeepState, "drillTimes">> {
  if (confirmedGeneration(view) === undefined) return {};
  const before =
    state.drillTimes ??
    (await readStateFile(paths.drillTimes, drillTimesSchema.optional(), undefined));
  const drillTimes = trackDrillTimes(before, state.drilled, view.own.name, Date.now());
  await writeFileDurably(paths.drillTimes, JSON.stringify(drillTimes)).catch((error: unknown) => {
    logLine(`cannot save the times of the last drills: ${describeError(error)}`);
  });
  return { drillTimes };
}

/** Without `keepDays`, as while an older release's program runs, only backups and log expire. */
export async function readKeepDays({
  machine: { bucket, member },
}: UpkeepObservation): Promise<Pick<UpkeepState, "keepDays">> {
  const pointer = await bucket.head(bucketKeys.wanted(member)).catch(ignoreNotFound);
  const days = Number(pointer?.metadata[keepDaysMetadataField]);
  return { keepDays: keepDaysSchema.safeParse(days).data };
}

/** Asks S3 whether the proven backup has reached the copies, until it has. */
export async function confirmCopiedProof(
  view: UpkeepObservation,
  state: UpkeepState,
): Promise<Pick<UpkeepState, "copiedProof">> {
  const key = findUncopiedProof(view, state)?.key;
  if (key === undefined || view.bucketProblem !== undefined) return {};
  const { copyDestinations = [] } = view.config.backup;
  const isCopied = await isBackupCopied(view.machine.bucket, key, copyDestinations);
  return isCopied ? { copiedProof: key } : {};
}

async function adjustThinningForCopies(
  { machine: { bucket, member }, config }: UpkeepObservation,
  inputs: BackupThinningInputs,
  unproven: ReadonlySet<string>,
): Promise<BackupThinningInputs | undefined> {
  const { hasCopy, copyDestinations = [] } = config.backup;
  if (!hasCopy) return inputs;
  const keys = await bucket.keys(bucketKeys.backups(member));
  const checked = keys.filter((key) => parseBackupKey(key) !== undefined && !unproven.has(key));
  return limitThinningToCopies(inputs, checked, (key) =>
    hasReachedCopies(bucket, key, copyDestinations),
  );
}

export async function thinOutBackups(
  view: UpkeepObservation,
  state: UpkeepState,
): Promise<Pick<UpkeepState, "thinned">> {
  const { newestSeen, thinned } = state;
  const { member, bucket } = view.machine;
  const planned = planThinning(view, state, newestSeen[member] ?? "");
  if (planned === undefined) return {};
  if (toCanonicalJson(planned) === toCanonicalJson(thinned ?? {})) return {};
  const unproven = new Set((await listUnprovenBackups()).map(({ key }) => key));
  const now = await adjustThinningForCopies(view, planned, unproven);
  if (now === undefined) return {};
  await tagBackupsForExpiry(bucket, member, now, thinned, unproven);
  return { thinned: now };
}

export async function expireArchivedLog(
  view: UpkeepObservation,
  state: UpkeepState,
): Promise<Pick<UpkeepState, "journalMarkedUpTo">> {
  const { member, bucket } = view.machine;
  const backup = planArchiveExpiry(view, state);
  return backup && (await tagArchiveForExpiry(bucket, member, backup.rank))
    ? { journalMarkedUpTo: backup.key }
    : {};
}

export async function expireSources(
  view: UpkeepObservation,
  state: UpkeepState,
): Promise<Pick<UpkeepState, "sourcesMarkedUpTo">> {
  const { bucket } = view.machine;
  const backup = planSourceExpiry(view, state);
  if (backup === undefined) return {};
  // Both times come from S3, because the time in a backup's key is from its member's clock.
  const [proven] = (await bucket.list(backup.key)).objects;
  if (proven?.key !== backup.key) return {};
  const { objects } = await bucket.list(bucketKeys.source(""));
  for (const key of selectExpirableSources(objects, proven)) await bucket.tag(key, backupExpiryTag);
  return { sourcesMarkedUpTo: backup.key };
}
