/**
 * A member's reports to the others while there is no quorum, and the start and end of a roll call.
 */

import { existsSync } from "node:fs";

import {
  isCuredByNewVersion,
  isObjectUnreadable,
} from "../../../components/contract/util/unreadableObject.ts";
import type { ObjectStore } from "../adapters/aws/objectStore.ts";
import { putMemberReport, readMemberReport } from "../adapters/aws/reportStore.ts";
import { hashKeys, readRevisionRange } from "../adapters/datadir/keyHashes.ts";
import { withFailpoints } from "../adapters/os/failpoint.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import type { MemberReport } from "../cluster/memberReports.ts";
import type { ClusterRecord } from "../cluster/record.ts";
import {
  withRecordCorrected,
  withRollCallOpened,
  withRollCallClosed,
} from "../cluster/recordChanges.ts";
import type { AgentAction } from "../decisions/facts.ts";
import { updateClusterRecord, type ActionContext, type RecoveryCache } from "./context.ts";

/**
 * Returns the SHA-256 of the generation's source if this member downloaded it and found it damaged.
 */
export function findUnreadableSource(
  { facts }: ActionContext,
  { source }: ClusterRecord,
): { unreadable?: string } {
  return source.kind === "snapshot" && facts.roll.unreadable.includes(source.sha256)
    ? { unreadable: source.sha256 }
    : {};
}

/** Reports this member's state, or withdraws the report that it has no quorum. */
export async function publishMemberReport(
  context: ActionContext,
  record: ClusterRecord,
  holds: MemberReport["holds"],
  more: Pick<MemberReport, "atWork" | "keys"> = {},
): Promise<void> {
  const { member, instanceId, volumeId } = context.facts.self;
  const { clusterUid, epoch } = record;
  const commit = holds === "data" ? context.status?.raftIndex : undefined;
  const { bucket } = context.machine;
  // A new report replaces the last one, so it must carry over that report's fields.
  const last = await readOwnReport(bucket, context.processState, member, clusterUid, true).catch(
    (error: unknown) => {
      if (!isCuredByNewVersion(error)) throw error;
      return undefined;
    },
  );
  const reached = last?.reached;
  const keys = last?.epoch === epoch ? last.keys : undefined;
  const content: MemberReport = {
    schema: 1,
    clusterUid,
    member,
    epoch,
    instanceId,
    volumeId,
    holds,
    ...(commit === undefined ? {} : { commit: Number(commit) }),
    ...findUnreadableSource(context, record),
    ...(reached === undefined ? {} : { reached }),
    ...(keys === undefined ? {} : { keys }),
    ...more,
  };
  await withFailpoints("report:put", () => putMemberReport(bucket, content));
  context.processState.report = content;
}

/**
 * Runs work that the other members wait for, and reports progress once a minute, because the
 * members close a roll call that has stalled.
 */
export async function withProgressReports<T>(
  context: ActionContext,
  record: ClusterRecord,
  work: () => Promise<T>,
): Promise<T> {
  const { disk } = context.facts;
  const holds = disk.kind !== "data" ? "blank" : disk.damage === undefined ? "data" : "damaged";
  let minutes = 0;
  const timer = setInterval(() => {
    // Another member can do the work of a blank one whose volume hangs, and waits for this silence.
    if (holds === "blank" && existsSync(paths.hang)) return;
    minutes += 1;
    publishMemberReport(context, record, holds, { atWork: minutes }).catch((error: unknown) => {
      logLine(`cannot tell the other members that this is still running: ${describeError(error)}`);
    });
  }, 60_000);
  try {
    return await work();
  } finally {
    clearInterval(timer);
  }
}

/** Reports the revisions of this member's database, and its hashes once the others' are known. */
export async function reportKeyHashes(
  context: ActionContext,
  { record, ranges }: Extract<AgentAction, { kind: "reportKeys" }>,
): Promise<void> {
  const revisions = await readRevisionRange(paths.database);
  const hashes =
    ranges && (await withProgressReports(context, record, () => hashKeys(paths.database, ranges)));
  await publishMemberReport(context, record, "data", {
    keys: { ...revisions, ...(hashes && { hashes }) },
  });
}

/** Opens a roll call: every member stops etcd and reports its data. */
export async function openRollCall(context: ActionContext, record: ClusterRecord): Promise<void> {
  logLine(`calling the roll: epoch ${record.epoch + 1}`);
  await withFailpoints("callRoll:put", () =>
    updateClusterRecord(context, withRollCallOpened(record)),
  );
}

/** Closes a roll call without a restore: the current generation continues. */
export async function closeRollCall(
  context: ActionContext,
  record: ClusterRecord,
  because: string,
): Promise<void> {
  logLine(`closing the roll call of epoch ${record.epoch}: ${because}`);
  await withFailpoints("closeRoll:put", () =>
    updateClusterRecord(context, withRollCallClosed(record)),
  );
}

/**
 * Restores the record's last correct version, after it was changed although the cluster had a
 * quorum.
 */
export async function restoreLastGoodRecord(
  context: ActionContext,
  { record, lastGood, because }: Extract<AgentAction, { kind: "correctRecord" }>,
): Promise<void> {
  logLine(
    `the cluster record contradicts the running cluster; restoring its last correct version: ${because}`,
  );
  await withFailpoints("correctRecord:put", () =>
    updateClusterRecord(context, withRecordCorrected(lastGood, record)),
  );
}

/**
 * Returns this member's last report. It is read once and cached, because no other member writes it.
 * An unreadable one is an error if it is needed. Otherwise it counts as absent, but is not cached.
 */
export async function readOwnReport(
  store: ObjectStore,
  processState: RecoveryCache,
  member: string,
  clusterUid: string,
  isNeeded = false,
): Promise<MemberReport | undefined> {
  try {
    if (processState.report === undefined) {
      processState.report = (await readMemberReport(store, member, clusterUid)) ?? null;
    }
  } catch (error) {
    if (isNeeded || !isObjectUnreadable(error)) throw error;
  }
  return processState.report ?? undefined;
}
