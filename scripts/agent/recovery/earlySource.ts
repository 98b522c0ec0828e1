/** A survivor's source that is prepared before the roll call: making it, using it, discarding it. */

import { existsSync } from "node:fs";
import { join } from "node:path";

import type { Machine } from "../adapters/machine/desiredState.ts";
import {
  forgetEarlySource,
  hasEarlySourceStarted,
  readEarlySource,
  saveEarlySource,
  stopEarlySource,
  waitForEarlySource,
} from "../adapters/volume/earlySource.ts";
import { runRecoveryStep } from "../adapters/machine/recoveryStep.ts";
import { withFailpoints } from "../adapters/os/failpoint.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { readVolumeMarker } from "../adapters/volume/filesystem.ts";
import { removeUnclaimedSource } from "../adapters/volume/stagedSource.ts";
import { checkSurvivorAgainstArchive } from "../archive/survivorCheck.ts";
import { snapshotSurvivorData } from "../backup/snapshotFromWal.ts";
import type { ClusterRecord, RecordReadResult } from "../cluster/record.ts";
import { maxPreparedSourceAgeMs } from "../decisions/backup/copyExpiry.ts";
import type { GenerationSource } from "../decisions/facts.ts";
import { isChosenCopy } from "../decisions/recovery/earlySource.ts";
import type { ActionContext } from "./context.ts";
import { uploadAndVerifySource, type VerifiedSource } from "./source.ts";

/**
 * Uploads and test-restores this member's data. etcd keeps running, in case a quorum returns:
 * without one it writes nothing, and a copy during which it wrote is discarded.
 */
export async function prepareEarlySource(machine: Machine, folder: string): Promise<void> {
  const marker = await readVolumeMarker(paths.data);
  if (marker === undefined) throw new Error("the volume has no data");
  const { clusterUid, volumeId, generation } = marker;
  const snapshot = await withFailpoints("earlySource:snapshot", () =>
    runRecoveryStep("making a snapshot of its data", () =>
      snapshotSurvivorData({
        dataDirectory: paths.data,
        workFolder: join(folder, "survivor"),
        etcdFolder: paths.etcdFolder,
        log: logLine,
        isInUse: true,
        erasesFreePages: true,
      }),
    ),
  );
  const rank = { generation, term: Number(snapshot.term), index: Number(snapshot.index) };
  const own = { ...snapshot, isOwnData: true };
  const source = await uploadAndVerifySource({ machine }, own, rank, folder);
  const etcdRevision = Number(snapshot.revision);
  await saveEarlySource({ ...source, clusterUid, volumeId, etcdRevision, uploadedAt: Date.now() });
}

/**
 * Returns the early source if it is the copy that the roll call chose, and passes the checks that
 * need the roll call. Otherwise the caller prepares that copy as if there were no early source.
 */
export async function confirmEarlySource(
  { machine: { bucket }, facts }: ActionContext,
  record: ClusterRecord,
  chosen: GenerationSource,
  folder: string,
): Promise<VerifiedSource | undefined> {
  if (chosen.kind !== "own" || chosen.folder !== undefined) return undefined;
  const early = await waitForEarlySource();
  if (early === undefined || !isChosenCopy(early, chosen, record, facts)) return undefined;
  const { key, sha256, rank, revision } = early;
  const reached = { ...rank, revision: early.etcdRevision };
  const logUnreadable = (error: unknown): void => {
    logLine(`cannot read the source that was prepared early: ${describeError(error)}`);
  };
  const isUsable =
    !existsSync(paths.wrongKeys) &&
    Date.now() - early.uploadedAt < maxPreparedSourceAgeMs &&
    (await bucket.probe(key).catch(logUnreadable)) === "readable" &&
    (await checkSurvivorAgainstArchive(bucket, facts.roll.backups, reached, folder)) === undefined;
  if (!isUsable) return undefined;
  logLine("the source that was prepared early is the copy that the roll call chose");
  return { key, sha256, rank, revision };
}

/** Ends the preparation and frees its space, except for a file that the record names by now. */
export async function discardEarlySource(view: RecordReadResult): Promise<void> {
  if (!hasEarlySourceStarted()) return;
  await stopEarlySource();
  const source = view.kind === "present" ? view.record.source : undefined;
  const isNamed = source?.kind === "snapshot" && source.key === (await readEarlySource())?.key;
  if (!isNamed) await removeUnclaimedSource();
  await forgetEarlySource();
}
