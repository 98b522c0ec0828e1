/**
 * Begins the next generation after a roll call: its source is uploaded and verified before the
 * record names it.
 */

import { join } from "node:path";

import { keepLossNotice, putLossNotice } from "../adapters/aws/lossNoticeStore.ts";
import { BadObjectError } from "../adapters/aws/objectStore.ts";
import { forgetEarlySource, stopEarlySource } from "../adapters/volume/earlySource.ts";
import { recordEvent } from "../adapters/machine/eventSpool.ts";
import { withFailpoints } from "../adapters/os/failpoint.ts";
import { logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { stopEtcd } from "../adapters/os/systemd.ts";
import { withScratchFolder } from "../adapters/volume/scratch.ts";
import { checkSurvivorAgainstArchive } from "../archive/survivorCheck.ts";
import { compareLogPositions, type LogPosition } from "../cluster/logPosition.ts";
import { explainMkfsRefusal, type ClusterRecord } from "../cluster/record.ts";
import { nextGeneration, type NextGenerationSource } from "../cluster/recordChanges.ts";
import type { GenerationSource } from "../decisions/facts.ts";
import { describeRecoveryLoss } from "../decisions/recovery/lossNotices.ts";
import { offersRaisedLog } from "../decisions/recovery/raisedLog.ts";
import { updateClusterRecord, type ActionContext } from "./context.ts";
import { confirmEarlySource } from "./earlySource.ts";
import { queryMayRaiseLog } from "./raisedLog.ts";
import { withProgressReports } from "./rollCall.ts";
import {
  addRevisionBump,
  makeSourceFromBucket,
  ReplayMismatchError,
  uploadAndVerifySource,
  type SourceContext,
  type VerifiedSource,
} from "./source.ts";
import { snapshotSurvivorData, SurvivorRecoveryError } from "../backup/snapshotFromWal.ts";
import { runRecoveryStep } from "../adapters/machine/recoveryStep.ts";
import { removeStagedSource } from "../adapters/volume/stagedSource.ts";
import { describeRestoreTarget } from "./restore.ts";

type PreparedSource = VerifiedSource & { readonly bumped: NextGenerationSource };

/**
 * Begins the next generation for an operator. A damaged copy is used, as far as it can be read, only
 * if the operator has chosen it.
 *
 * @returns "lost" if another agent changed the record first, so that nothing was begun here;
 * "unusable" if the source cannot be restored, which this process remembers
 */
export async function proposeNextGeneration(
  context: ActionContext,
  record: ClusterRecord,
  source: GenerationSource,
  acceptDamage = false,
): Promise<"done" | "lost" | "unusable"> {
  if (source.kind === "new") return writeNextGeneration(context, record, source, "new");
  const named = await withProgressReports(context, record, () =>
    prepareGenerationSource(context, record, source, { acceptDamage, refusesMismatch: false }),
  );
  return named === undefined ? "unusable" : writeNextGeneration(context, record, source, named);
}

/** Begins the next generation without an operator, and leaves a notice of what may be missing. */
export async function recoverAutomatically(
  context: ActionContext,
  record: ClusterRecord,
  source: GenerationSource,
): Promise<void> {
  if (source.kind === "new") {
    // Only a cluster that has never acknowledged a write begins again without data.
    await writeNextGeneration(context, record, source, "new");
    return;
  }
  const named = await withProgressReports(context, record, () =>
    prepareGenerationSource(context, record, source, {
      acceptDamage: false,
      refusesMismatch: true,
    }),
  );
  if (named === undefined) return;
  const { bucket } = context.machine;
  const { member } = context.facts.self;
  const id = { member, at: Date.now(), generation: record.generation + 1, source: named.key };
  const notice = describeRecoveryLoss(member, record.generation, source, named);
  // The notice comes first, because this machine may die as soon as the record has changed.
  await keepLossNotice(id, notice);
  const isStored = await putLossNotice(bucket, id, notice);
  if ((await writeNextGeneration(context, record, source, named)) === "lost") return;
  recordEvent("restore", `may be missing in generation ${id.generation}: ${notice.missing}`);
  if (!isStored) await putLossNotice(bucket, id, notice);
}

/**
 * Writes the next generation into the cluster record. If another member does so at the same time,
 * the conditional put decides.
 */
async function writeNextGeneration(
  context: ActionContext,
  record: ClusterRecord,
  source: GenerationSource,
  named: PreparedSource | "new",
): Promise<"done" | "lost"> {
  const { attestations } = context.facts.roll;
  const next = nextGeneration(record, attestations, named === "new" ? named : named.bumped);
  logLine(
    `beginning generation ${next.generation} ${named === "new" ? "without data" : `from ${source.kind} ${named.sha256}`}`,
  );
  return withFailpoints("propose:put", () => updateClusterRecord(context, next));
}

/**
 * Uploads the source, reads it back and test-restores it. Returns undefined for an unusable
 * source, which this process remembers.
 */
async function prepareGenerationSource(
  context: ActionContext,
  record: ClusterRecord,
  source: Exclude<GenerationSource, { kind: "new" }>,
  { acceptDamage, refusesMismatch }: { acceptDamage: boolean; refusesMismatch: boolean },
): Promise<PreparedSource | undefined> {
  const { disk, self, roll } = context.facts;
  if (disk.kind !== "blank" && disk.kind !== "data") {
    // The test restore may format a blank volume, but must not touch a volume with unknown content.
    throw new Error(`cannot test-restore a copy here: volume ${self.volumeId} is ${disk.kind}`);
  }
  // Check again before formatting: an operator can start a restore in any state of the volume.
  const refusal =
    disk.kind === "blank" && !disk.formatted ? explainMkfsRefusal(record, self) : undefined;
  if (refusal !== undefined) {
    throw new Error(refusal);
  }
  await stopEtcd();
  // Every etcd has stopped, so the bump can be fixed now, and the test restore can be the real one.
  const now = Date.now();
  const raisesLog =
    offersRaisedLog(context.desired.config) &&
    (await queryMayRaiseLog(context.machine.bucket, record, roll.attestations));
  const evidence = { ...roll, raisesLog };
  const planRestore: SourceContext["planRestore"] = (verified) => {
    const bumped = addRevisionBump(verified, record, evidence, now);
    const next = nextGeneration(record, roll.attestations, bumped);
    return next.initial.includes(self.member)
      ? describeRestoreTarget(context, next, bumped.bump)
      : undefined;
  };
  const planned = { ...context, planRestore, refusesMismatch };
  return withScratchFolder(self.volumeId, async (folder) => {
    const early = await confirmEarlySource(context, record, source, folder);
    if (early !== undefined)
      return { ...early, bumped: addRevisionBump(early, record, evidence, now) };
    // The work of an earlier attempt takes space that this one needs.
    await stopEarlySource();
    await forgetEarlySource();
    await removeStagedSource();
    try {
      const verified =
        source.kind === "own"
          ? await makeSourceFromOwnData(planned, source, folder, acceptDamage)
          : await makeSourceFromBucket(planned, source, folder);
      return verified && { ...verified, bumped: addRevisionBump(verified, record, evidence, now) };
    } catch (error) {
      if (error instanceof BadObjectError && source.kind !== "own") {
        const { sha256 } = source.kind === "backup" ? source.backup : source;
        logLine(`this copy cannot be used: ${error.message}`);
        context.processState.unreadable.add(sha256);
        return undefined;
      }
      if (error instanceof ReplayMismatchError) {
        recordEvent("alarm", `the recovery waits for an operator, because ${error.message}`);
        context.processState.wrongReplay = { generation: record.generation, reason: error.message };
        return undefined;
      }
      if (error instanceof SurvivorRecoveryError) {
        logLine(`this member's copy cannot be recovered: ${error.message}`);
        context.processState.notRecoverable.set(record.epoch, `${error.reason}: ${error.message}`);
        return undefined;
      }
      throw error;
    }
  });
}

async function makeSourceFromOwnData(
  context: ActionContext & SourceContext,
  { folder: aside, rank }: Extract<GenerationSource, { kind: "own" }>,
  folder: string,
  acceptDamage: boolean,
): Promise<VerifiedSource> {
  const recovered = await withFailpoints("propose:recover", () =>
    runRecoveryStep("making a snapshot of its data", () =>
      snapshotSurvivorData({
        dataDirectory: aside === undefined ? paths.data : join(paths.mount, aside),
        workFolder: join(folder, "survivor"),
        etcdFolder: paths.etcdFolder,
        log: logLine,
        acceptDamage,
        erasesFreePages: true,
      }),
    ),
  );
  const { term, index } = recovered;
  const reached: LogPosition = {
    generation: rank.generation,
    term: Number(term),
    index: Number(index),
  };
  if (compareLogPositions(reached, rank) < 0) {
    throw new Error(
      `the copy ends at ${term}/${index}, but ${rank.term}/${rank.index} was attested`,
    );
  }
  const mismatch = await checkSurvivorAgainstArchive(
    context.machine.bucket,
    context.facts.roll.backups,
    { ...reached, revision: Number(recovered.revision) },
    folder,
  );
  return uploadAndVerifySource(context, { ...recovered, mismatch, isOwnData: true }, rank, folder);
}
