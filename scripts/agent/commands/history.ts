/**
 * The commands `history`, `moment` and `keys`. They read the log archive on this machine, and ask
 * its etcd for nothing but its status, single keys, a count of keys and a snapshot.
 */

import type { KeySelection } from "../../../components/contract/api/keySelection.ts";
import {
  progressLinePrefix,
  type AgentResponse,
  type AgentCommandOptions,
} from "../../../components/contract/api/agentApi.ts";
import type { RestorePointRequest } from "../../../components/contract/api/pointRequest.ts";
import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { NonRetryableError } from "../../../components/contract/util/retry.ts";
import { requireClusterRecord } from "../adapters/aws/recordStore.ts";
import { withEtcdClient } from "../adapters/etcd/client.ts";
import { createLiveRevisions } from "../adapters/etcd/liveRevisions.ts";
import { saveSnapshotUnlessDefragmenting } from "../adapters/etcd/snapshot.ts";
import { loadApprovedState, loadMachineIdentity } from "../adapters/machine/desiredState.ts";
import { getQuotaBytes } from "../adapters/machine/etcdEnvironment.ts";
import { logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { isVolumeMounted, readVolumeIdInUse } from "../adapters/volume/device.ts";
import { readVolumeMarker } from "../adapters/volume/filesystem.ts";
import { assertFreeSpace, withWorkFolder } from "../adapters/volume/scratch.ts";
import type { ReplayWorkDir } from "../archive/replay.ts";
import type { MemberStatus } from "../cluster/memberList.ts";
import type { HistoryWorkDir, LiveDatabase } from "../history/laterDatabase.ts";
import type { ClusterRoster } from "../history/logWindow.ts";
import { listKeyChanges, type HistoryAnswer, type HistoryRequest } from "../history/keyChanges.ts";
import { deriveRevisionReading } from "../cluster/revisionReadings.ts";
import { findRestorePoint, type RestorePoint } from "../history/restorePoint.ts";
import { readPastKeys, type PastKeysRequest } from "../history/pastKeys.ts";
import { removeUnclaimedSource } from "../adapters/volume/stagedSource.ts";
import { withOperatorLock } from "./operatorLock.ts";

function parseKeySelection({ prefix, key }: AgentCommandOptions<"history" | "keys">): KeySelection {
  if (key === undefined) return { prefix: prefix ?? "" };
  if (prefix === undefined) return { key };
  throw new NonRetryableError("only one of a key and a prefix can be given");
}

export function parseHistoryRequest(given: AgentCommandOptions<"history">): HistoryRequest {
  return {
    since: Number(given.since ?? Date.now() - 1000 * Number(given["since-seconds"] ?? 3600)),
    until: Number(given.until ?? Infinity),
    ...parseKeySelection(given),
    values: given.values === "yes",
    encoding: given.encoding === undefined ? "utf8" : "base64",
  };
}

export async function runHistoryCommand(request: HistoryRequest): Promise<HistoryAnswer> {
  const { config } = await loadApprovedState(await loadMachineIdentity());
  // Allow the log archive to lag as much as the alarm journal-old does.
  const dueAt = Date.now() - 1000 * ((config.backup.journalSeconds ?? 0) + 60);
  return withLogArchive(async (bucket, cluster, workDir) => {
    const live = workDir.liveReading && { revision: workDir.liveReading.min, dueAt };
    return listKeyChanges(bucket, cluster, { ...request, live }, workDir);
  });
}

async function queryLiveStatus({ address }: MemberConfig): Promise<MemberStatus | undefined> {
  return withEtcdClient(address, 2000, (etcd) => etcd.status()).catch(() => undefined);
}

/** Undefined if etcd does not answer, or if a restore replaces its data meanwhile. */
async function queryLiveReading(config: MemberConfig): Promise<HistoryWorkDir["liveReading"]> {
  const generation = (await readVolumeMarker())?.generation;
  const first = await queryLiveStatus(config);
  const second = first && (await queryLiveStatus(config));
  if (generation === undefined || first === undefined || second === undefined) return undefined;
  if (generation !== (await readVolumeMarker())?.generation) return undefined;
  return { ...deriveRevisionReading(first, second, "any"), generation };
}

/** The output of the agent's `moment` command. */
export interface RestorePointAnswer extends RestorePoint {
  readonly cluster: string;
}

/** Requires exactly one of `--before-revision` and `--at`. */
export function parseRestorePointRequest(
  given: AgentCommandOptions<"moment">,
): RestorePointRequest {
  const { "before-revision": revision, at } = given;
  if (revision !== undefined && at === undefined) return { beforeRevision: Number(revision) };
  if (at !== undefined && revision === undefined) return { at: Number(at) };
  throw new NonRetryableError("either a revision or a time is needed");
}

/** Finds a restore point in the log archive, and what a restore to it would lose. */
export async function runRestorePointCommand(
  request: RestorePointRequest,
): Promise<RestorePointAnswer> {
  const { cluster } = await loadMachineIdentity();
  const found = await withLogArchive((bucket, record, workDir) =>
    findRestorePoint(bucket, record, request, workDir),
  );
  return { cluster, ...found };
}

export function parsePastKeysRequest(given: AgentCommandOptions<"keys">): PastKeysRequest {
  return {
    ...parseKeySelection(given),
    moment: parseRestorePointRequest(given),
    isPlan: given.plan === "yes",
  };
}

/** Reads the selected keys as they were at a restore point. */
export async function runKeysCommand(request: PastKeysRequest): Promise<AgentResponse<"keys">> {
  const { config } = await loadApprovedState(await loadMachineIdentity());
  const past = await withLogArchive((bucket, record, workDir) =>
    readPastKeys(bucket, record, request, workDir),
  );
  const limit = config.etcd.environment["ETCD_MAX_REQUEST_BYTES"];
  return request.isPlan && limit !== undefined ? { ...past, maxRequestBytes: Number(limit) } : past;
}

type Bucket = Awaited<ReturnType<typeof loadMachineIdentity>>["bucket"];

/** Runs an action that replays this cluster's log archive. */
async function withLogArchive<T>(
  action: (bucket: Bucket, cluster: ClusterRoster, workDir: HistoryWorkDir) => Promise<T>,
): Promise<T> {
  const machine = await loadMachineIdentity();
  const { config } = await loadApprovedState(machine);
  if (config.backup.journalSeconds === undefined) {
    throw new NonRetryableError("the bucket has no log: set backup.journalSeconds to get one");
  }
  const { bucket } = machine;
  const { record } = await requireClusterRecord(bucket);
  // Read before the wait for the lock, so that the upload has had as much time as possible.
  const liveReading = await queryLiveReading(config);
  return withReplayWorkDir(config, bucket, async (workDir) => {
    const status = await queryLiveStatus(config);
    const live = findLiveDatabase(config, status);
    const liveRevisions = findLiveRevisions(config, status);
    return action(bucket, record, { ...workDir, liveReading, live, liveRevisions });
  });
}

const getUploadSeconds = ({ backup }: MemberConfig): number => (backup.journalSeconds ?? 0) + 5;

const assertRoomForSnapshot = (config: MemberConfig, dbBytes: number): Promise<void> =>
  assertFreeSpace({ dbBytes, quotaBytes: getQuotaBytes(config), copies: 1 });

/** This machine's etcd, if it has a leader. It may be the leader: etcd itself has little to do. */
function findLiveRevisions(
  config: MemberConfig,
  status: MemberStatus | undefined,
): HistoryWorkDir["liveRevisions"] {
  if (status?.leader === undefined) return undefined;
  const live = createLiveRevisions(config.address, (bytes) => assertRoomForSnapshot(config, bytes));
  return { ...live, uploadSeconds: getUploadSeconds(config) };
}

/** This machine's etcd, if it is a follower: a snapshot of the leader could slow the writes. */
function findLiveDatabase(
  config: MemberConfig,
  status: MemberStatus | undefined,
): LiveDatabase | undefined {
  const { address } = config;
  if (status?.leader === undefined || status.leader === status.id) return undefined;
  return {
    index: Number(status.raftAppliedIndex),
    uploadSeconds: getUploadSeconds(config),
    hasRevision: async (revision) =>
      withEtcdClient(address, 10_000, (etcd) => etcd.keyCount(BigInt(revision))).then(
        () => true,
        () => false,
      ),
    saveSnapshot: async (file) => {
      await assertRoomForSnapshot(config, status.dbSizeBytes);
      await withEtcdClient(address, 5000, (etcd) => etcd.linearizableRead());
      await saveSnapshotUnlessDefragmenting(address, file);
    },
  };
}

/**
 * Runs a replay in a work folder on the data volume. A lock allows one replay at a time.
 *
 * @param maxGrowthBytes upper limit of what the log adds to the database; unlimited if the replay
 * skips compactions
 */
export async function withReplayWorkDir<T>(
  config: MemberConfig,
  bucket: Bucket,
  action: (workDir: ReplayWorkDir) => Promise<T>,
  maxGrowthBytes = Infinity,
): Promise<T> {
  if (!(await isVolumeMounted((await readVolumeIdInUse()) ?? config.volume.id))) {
    throw new NonRetryableError("this machine has no data volume to work on: use another member");
  }
  const checkRoom: ReplayWorkDir["checkRoom"] = async ({ key }, logBytes) =>
    assertFreeSpace({
      // The source of a first generation is empty.
      dbBytes: key === "" ? 0 : (await bucket.head(key)).bytes,
      logBytes: Math.min(logBytes, maxGrowthBytes),
      quotaBytes: getQuotaBytes(config),
      copies: 3,
    });
  let [lines, printedAt] = [0, 0];
  const progress = (text: string): void => {
    // sshd notices a dead connection only in the pauses between lines.
    if ((lines += 1) > 5 && performance.now() - printedAt < 5000) return;
    printedAt = performance.now();
    logLine(`${progressLinePrefix}${text}`);
  };
  const replay = async (): Promise<T> => {
    await removeUnclaimedSource();
    return withWorkFolder("history", (folder) =>
      action({ folder, etcdFolder: paths.etcdFolder, log: logLine, progress, checkRoom }),
    );
  };
  return withOperatorLock(paths.historyLock, config.member, replay);
}
