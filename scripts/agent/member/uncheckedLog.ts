/**
 * Compares a log with the member's last report after etcd has started without that report. The
 * log's end is kept in a file, because the agent may restart before the bucket answers.
 */

import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";

import { z } from "zod";

import { isObjectUnreadable } from "../../../components/contract/util/unreadableObject.ts";
import type { ObjectStore } from "../adapters/aws/objectStore.ts";
import type { WalFacts } from "../adapters/datadir/wal/log.ts";
import { readFileIfExists, writeFileDurably } from "../adapters/os/files.ts";
import { paths } from "../adapters/os/paths.ts";
import { stopEtcd } from "../adapters/os/systemd.ts";
import { recordDataDamage } from "../adapters/volume/corruption.ts";
import { detectStaleVolume, type ReachedLogIndex } from "../cluster/memberReports.ts";
import type { VolumeContents } from "../cluster/volumeMarker.ts";
import type { AgentFacts, OwnMemberFacts } from "../decisions/facts.ts";
import { needsOwnReport } from "../decisions/member/ownReport.ts";
import type { RecoveryCache } from "../recovery/context.ts";
import { readOwnReport } from "../recovery/rollCall.ts";

const logEndSchema = z.object({ memberId: z.string().optional(), index: z.coerce.bigint() });

interface ReachedIndexFacts extends Pick<AgentFacts, "disk" | "record"> {
  readonly self: Pick<OwnMemberFacts, "member" | "instanceId">;
}

/**
 * The log index that this member last reported. Without a readable cluster record there is none,
 * but then only the machine that last ran etcd may start it.
 */
export async function readReachedIndex(
  store: ObjectStore,
  cache: RecoveryCache,
  { self: { member, instanceId }, disk, record: view }: ReachedIndexFacts,
): Promise<ReachedLogIndex | undefined> {
  if (view.kind !== "present") return undefined;
  const isNeeded = needsOwnReport(disk, instanceId, view.record);
  try {
    return (await readOwnReport(store, cache, member, view.record.clusterUid, isNeeded))?.reached;
  } catch (error) {
    if (!isObjectUnreadable(error)) throw error;
    const message = `only its last report shows whether the volume of ${member} is an older copy, and ${error.message}`;
    throw new Error(message, { cause: error });
  }
}

/** Only the first start counts: after it, an older log may have grown past the reported index. */
export async function noteUncheckedLog(log: WalFacts | undefined): Promise<void> {
  if (log === undefined || existsSync(paths.uncheckedLog)) return;
  const end = { memberId: log.memberId, index: String(log.index) };
  await writeFileDurably(paths.uncheckedLog, JSON.stringify(end));
}

/** Stops an etcd that has started on an older copy of its volume. Returns whether it did. */
export async function judgeUncheckedLog(
  disk: VolumeContents,
  readReached: () => Promise<ReachedLogIndex | undefined>,
): Promise<boolean> {
  const text = await readFileIfExists(paths.uncheckedLog);
  if (text === undefined) return false;
  const log = disk.kind === "data" ? logEndSchema.parse(JSON.parse(text)) : undefined;
  const reason = log && detectStaleVolume(log, await readReached());
  if (reason !== undefined) {
    await recordDataDamage(reason);
    await stopEtcd();
  }
  await rm(paths.uncheckedLog, { force: true });
  return reason !== undefined;
}
