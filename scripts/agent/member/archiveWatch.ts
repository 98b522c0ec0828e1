/**
 * Moves leadership here if the leader uploads no log, and this member could. The followers watch,
 * because only they know whether they reach S3, and the leader's agent may be stopped.
 */

import { existsSync } from "node:fs";

import { bucketKeys } from "../../../components/contract/names/storage.ts";
import { requireClusterRecord } from "../adapters/aws/recordStore.ts";
import { withEtcdClient, type EtcdEndpoint } from "../adapters/etcd/client.ts";
import { moveLeadership } from "../adapters/etcd/leadership.ts";
import { loadCachedApprovedState, type Machine } from "../adapters/machine/desiredState.ts";
import { readLastGoodRecord } from "../adapters/machine/goodRecord.ts";
import { paths } from "../adapters/os/paths.ts";
import { readVolumeMarker } from "../adapters/volume/filesystem.ts";
import { confirmLeaderAndTerm } from "../archive/logArchiver.ts";
import { listBackups } from "../backup/store.ts";
import { buildArchiveStartKey } from "../cluster/archiveKey.ts";
import { buildLeaderReportKey } from "../cluster/leaderReports.ts";
import { findSearchOrigin } from "../cluster/logArchive.ts";
import type { LogPosition } from "../cluster/logPosition.ts";
import { findMemberByPeerUrl } from "../cluster/memberList.ts";
import { ArchiveStallTracker, type ArchiveLookResult } from "../decisions/member/archiveStall.ts";
import { readUpdateLockHolder } from "../rollout/updateLock.ts";
import { readFileIfExists } from "../adapters/os/files.ts";
import { EtcdServiceWatch } from "../adapters/os/systemd.ts";

const etcdCallTimeoutMs = 3000;

/** The pause between looks while an entry is missing. */
const recheckMs = 5000;

const readClockSeconds = (): number => performance.now() / 1000;

export function createArchiveWatchTick(
  machine: Machine,
): (setPauseMs: (ms: number) => void) => Promise<void> {
  const tracker = new ArchiveStallTracker();
  return async (setPauseMs) => {
    const { address, backup, member } = (await loadCachedApprovedState(machine)).config;
    const watch = async (etcd: EtcdEndpoint): Promise<void> => {
      // The main loop reports an etcd that does not answer.
      const status = await etcd.status().catch(() => undefined);
      if (status?.leader === undefined || status.isLearner) return;
      if (status.leader === status.id && !tracker.hasTakenOver) return;
      const marker = await readVolumeMarker();
      const record = marker && (await readLastGoodRecord(marker));
      if (record === undefined || !(await confirmLeaderAndTerm(etcd, status))) return;
      const listed = (await etcd.members()).find(({ id }) => id === status.leader);
      const leader = listed && findMemberByPeerUrl(listed, record.roster);
      const [term, index] = [Number(status.raftTerm), Number(status.raftAppliedIndex)];
      const applied = { generation: record.generation, term, index };
      const entry = tracker.chooseEntry(applied, readClockSeconds());
      if (leader === undefined || entry === undefined) return;
      const result = await lookForEntry(machine, leader.name, entry);
      tracker.recordLook(result, applied, readClockSeconds());
      if (result !== "missing" || tracker.hasTakenOver) return;
      // Listing the alarms commits an entry, so even an idle leader has something to upload.
      const isFit =
        (await etcd.alarms()).length === 0 &&
        (await hasComparedKeys()) &&
        (await readUpdateLockHolder(address)) !== member &&
        record.roster.some(({ name, leaving }) => name === member && leaving !== true) &&
        ![paths.hang, paths.leave].some((path) => existsSync(path));
      if (!isFit) return;
      setPauseMs(recheckMs);
      const isOverdue = (): boolean =>
        tracker.shouldTakeOver(backup.journalSeconds ?? Infinity, readClockSeconds());
      if (!isOverdue()) return;
      const storedAt = await findNewestUploadTime(machine, leader.name, record.generation);
      tracker.recordUpload(storedAt, Date.now(), readClockSeconds());
      if (!isOverdue()) return;
      const move = {
        from: leader.name,
        to: { id: status.id, name: member },
        because: `${leader.name} has uploaded no log for a minute`,
      };
      // This fails if another follower was quicker, because only the leader can hand over.
      await withEtcdClient(leader.address, etcdCallTimeoutMs, (from) => moveLeadership(from, move));
      tracker.recordTakeover();
    };
    await withEtcdClient(address, etcdCallTimeoutMs, watch);
  };
}

/** Whether the keys of the running etcd were found to equal a majority's after its start. */
async function hasComparedKeys(): Promise<boolean> {
  const { pid } = await new EtcdServiceWatch().look();
  return (await readFileIfExists(paths.comparedEtcd)) === String(pid);
}

/**
 * When a leader last stored an object, by S3's clock. The long-term copy is short to list, and an
 * upload that is behind adds to it with every chunk.
 */
async function findNewestUploadTime(
  { bucket }: Machine,
  leader: string,
  generation: number,
): Promise<number | undefined> {
  const origin = findSearchOrigin(await listBackups(bucket, generation), generation, Date.now());
  const after = buildArchiveStartKey(leader, origin);
  const { objects } = await bucket.list(bucketKeys.lastingArchive(leader), { after });
  return objects.reduce((newest, { storedAt = 0 }) => Math.max(newest, storedAt), 0) || undefined;
}

async function lookForEntry(
  { bucket, member }: Machine,
  leader: string,
  entry: LogPosition,
): Promise<ArchiveLookResult> {
  try {
    const range = { after: buildArchiveStartKey(leader, entry, true), isPast: () => true };
    const { objects, hasMore } = await bucket.list(`${bucketKeys.recentArchive(leader)}g`, range);
    if (objects.length > 0 || hasMore) return "archived";
    // A listing needs neither the KMS key nor the permission to put, so try a get and a put too.
    const { emptyObjectSha256 } = await import("../archive/list.ts");
    await requireClusterRecord(bucket);
    const report = buildLeaderReportKey({ ...entry, member, leader });
    await bucket.create(report, Buffer.alloc(0), emptyObjectSha256);
    return "missing";
  } catch {
    return "unreachable";
  }
}
