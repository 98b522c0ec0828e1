/** Creates this member's data directory in a new generation. */

import { chmod, rename, rm, rmdir } from "node:fs/promises";
import { join as joinPath } from "node:path";

import { isObjectUnreadable } from "../../../components/contract/util/unreadableObject.ts";
import { BadObjectError } from "../adapters/aws/objectStore.ts";
import { markMemberJoined } from "../adapters/aws/recordStore.ts";
import { restoreSnapshot } from "../adapters/etcd/snapshot.ts";
import { publishAgentState } from "../adapters/machine/agentState.ts";
import { installArtifacts } from "../adapters/machine/artifacts.ts";
import { formatInitialCluster } from "../adapters/machine/etcdEnvironment.ts";
import { findPrefetchedSource } from "../adapters/machine/prefetchedSources.ts";
import { withFailpoints } from "../adapters/os/failpoint.ts";
import { readFileIfExists, syncFolder, writeFileDurably } from "../adapters/os/files.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { runOrThrow } from "../adapters/os/process.ts";
import { stopEtcd } from "../adapters/os/systemd.ts";
import { formatAndMountBlankVolume } from "../adapters/volume/device.ts";
import { removeJoinIntent } from "../adapters/volume/filesystem.ts";
import { withScratchFolder } from "../adapters/volume/scratch.ts";
import { markRestoredData } from "../backup/accessMetadata.ts";
import { checkDownloadedFile } from "../backup/store.ts";
import { buildPeerUrl } from "../cluster/memberList.ts";
import type { ClusterRecord } from "../cluster/record.ts";
import { firstStartIntentSchema } from "../cluster/volumeMarker.ts";
import {
  getMemberIdentity,
  getStartingMember,
  type ActionContext,
  type RecoveryCache,
} from "./context.ts";
import { runRecoveryStep } from "../adapters/machine/recoveryStep.ts";
import {
  takeRestoredData,
  takeStagedSource,
  type RestoreTarget,
} from "../adapters/volume/stagedSource.ts";

/**
 * Restores a generation's source for this member's first start. The data is prepared in a sibling
 * folder, and renamed into place only when it is complete and synced. Until the rename, the intent
 * in that folder proves that etcd never ran here.
 *
 * Returns the cluster record with this member in `joined`, after which etcd may start. Returns
 * undefined for an unusable source, which this process remembers.
 */
export async function restoreMemberData(
  context: ActionContext,
  record: ClusterRecord,
): Promise<ClusterRecord | undefined> {
  const { instanceId, volumeId } = context.facts.self;
  await stopEtcd();
  await installArtifacts(context.machine, context.desired.config);
  await withFailpoints("restore:format", () => formatAndMountBlankVolume(volumeId));
  if (!(await isGenerationRestored(record))) {
    await publishAgentState({
      state: "starting",
      reason: `restoring generation ${record.generation}`,
    });
    if (!(await fetchAndRestoreSource(context, record))) {
      return undefined;
    }
    const intent = `${JSON.stringify(getMemberIdentity(context, record))}\n`;
    await withFailpoints("restore:intent", () => writeFileDurably(paths.restoringIntent, intent));
  }
  if (record.source.kind === "snapshot") {
    await markRestoredData(context.machine.bucket, record.source.key, record.clusterUid);
  }
  const joined = await withFailpoints("restore:join", () =>
    markMemberJoined(context.machine.bucket, getStartingMember(context), record.generation),
  );
  const marker = { ...getMemberIdentity(context, record), instanceId };
  await withFailpoints("restore:marker", () =>
    writeFileDurably(joinPath(paths.restoring, "etcd-cluster.json"), `${JSON.stringify(marker)}\n`),
  );
  // start-in-turn.py reads this as etcd's user, and lets these members start first.
  await writeFileDurably(
    joinPath(paths.restoring, "etcd-cluster.starts-after"),
    `${joined.joined.join(" ")}\n`,
    { mode: 0o644 },
  );
  await withFailpoints("restore:rename", async () => {
    // The rename fails unless the target is missing or an empty folder.
    await rmdir(paths.data).catch(() => undefined);
    await rename(paths.restoring, paths.data);
    await syncFolder(paths.mount);
  });
  await withFailpoints("restore:dropIntent", removeJoinIntent);
  return joined;
}

/**
 * The intent is written last, so its presence proves that the restored data is complete and of this
 * generation.
 */
async function isGenerationRestored({ clusterUid, generation }: ClusterRecord): Promise<boolean> {
  const text = await readFileIfExists(paths.restoringIntent);
  if (text === undefined) {
    return false;
  }
  const intent = firstStartIntentSchema.parse(JSON.parse(text));
  return intent.clusterUid === clusterUid && intent.generation === generation;
}

export function describeRestoreTarget(
  { desired: { config } }: ActionContext,
  record: Pick<ClusterRecord, "roster" | "initial" | "token">,
  bump: number,
): RestoreTarget {
  return {
    member: config.member,
    initialCluster: formatInitialCluster(record, record.initial),
    peerUrl: buildPeerUrl(config.address),
    token: record.token,
    bump,
  };
}

/**
 * Whether a failure to restore the source makes this member join like one that has lost its data.
 * An unreadable source is not damaged, so a roll call never passes over it for an older copy.
 */
export function giveUpOnSource(
  cache: RecoveryCache,
  { source, formed, generation }: ClusterRecord,
  error: unknown,
): boolean {
  if (error instanceof BadObjectError && source.kind === "snapshot") {
    cache.unreadable.add(source.sha256);
    return true;
  }
  // Until a majority has restored it, the source may be the only copy of the generation's data.
  if (!formed || !isObjectUnreadable(error)) return false;
  cache.generationWithoutSource = generation;
  return true;
}

/** Returns false if the source cannot be used; see `giveUpOnSource`. */
async function fetchAndRestoreSource(
  context: ActionContext,
  record: ClusterRecord,
): Promise<boolean> {
  const { source } = record;
  if (source.kind !== "snapshot") {
    throw new Error("this generation did not begin with a snapshot");
  }
  const target = describeRestoreTarget(context, record, source.bump);
  await rm(paths.restoring, { recursive: true, force: true });
  return withScratchFolder(context.facts.self.volumeId, async (folder) => {
    const prefetched = await findPrefetchedSource(source.sha256);
    const file = prefetched ?? joinPath(folder, "source.db");
    const restore = async (): Promise<void> => {
      await rm(paths.restoring, { recursive: true, force: true });
      await restoreSnapshot({
        file,
        dataDirectory: paths.restoring,
        etcdFolder: paths.etcdFolder,
        ...target,
      });
    };
    try {
      const isRestored = await withFailpoints("restore:fetch", async () => {
        if (await takeRestoredData(paths.restoring, source.sha256, target)) return true;
        if (prefetched !== undefined || (await takeStagedSource(source.sha256, file))) return false;
        // The hash is enough, because the member that prepared the source has checked its pages.
        await runRecoveryStep("downloading the data", (onProgress) =>
          context.machine.bucket.download(source.key, source.sha256, file, undefined, onProgress),
        );
        return false;
      });
      await withFailpoints("restore:restore", async () => {
        if (isRestored) return;
        await runRecoveryStep("restoring the data", () =>
          checkDownloadedFile(file, source.sha256, restore),
        );
      });
    } catch (error) {
      if (!giveUpOnSource(context.processState, record, error)) throw error;
      logLine(`cannot use the record's source: ${describeError(error)}`);
      return false;
    } finally {
      // The sync below need not write the file, and a prefetched one that has failed is not reused.
      await rm(file, { force: true });
    }
    await runOrThrow("chown", ["-R", "etcd:etcd", paths.restoring]);
    await chmod(paths.restoring, 0o700);
    // etcdutl syncs what it writes, but not the folders. Everything must be on the disk before the
    // rename.
    await runOrThrow("sync", ["--file-system", paths.mount], { timeoutSeconds: 120 });
    return true;
  });
}
