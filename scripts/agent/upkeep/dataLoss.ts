/** Tracks the notices of possible data loss, for the alarm. */

import { z } from "zod";

import {
  buildLossNoticeKey,
  isLossRecent,
  lossNoticeLifetimeMs,
  selectLossNotices,
} from "../../../components/contract/stored/lossNotices.ts";
import {
  listKeptLossNotices,
  listLossNoticeKeys,
  putLossNotice,
} from "../adapters/aws/lossNoticeStore.ts";
import type { Machine } from "../adapters/machine/desiredState.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import type { DivergedCopy } from "../adapters/volume/divergedCopies.ts";
import type { ClusterRecord } from "../cluster/record.ts";
import { publishDivergenceNotices } from "../recovery/divergenceNotices.ts";

export const dataLossStateSchema = z.object({
  /** The state of the cluster when the notices were last listed; absent if they are out of date. */
  listedFor: z.string().optional(),
  /** The times of the recent steps that may have lost writes, in milliseconds since 1970. */
  times: z.array(z.number()),
});

export type DataLossState = z.infer<typeof dataLossStateSchema>;

interface DataLossFacts {
  readonly machine: Pick<Machine, "bucket" | "member">;
  readonly record: ClusterRecord | undefined;
  readonly members: readonly { readonly status: { readonly id: string } | undefined }[];
  readonly now: number;
}

/**
 * Stores the notices that this member still owes, and lists all members'. Every step with a notice
 * ends in another generation or member id, or is this member's own, so a cluster in which none of
 * these changes makes no request. Never throws.
 */
export async function trackDataLoss(
  before: DataLossState | undefined,
  { machine, record, members, now }: DataLossFacts,
  copies: readonly DivergedCopy[],
): Promise<DataLossState> {
  const kept = await listKeptLossNotices();
  const keptKeys = kept.map(({ id }) => buildLossNoticeKey(id));
  const valid = record ? selectLossNotices(keptKeys, record, now, lossNoticeLifetimeMs.status) : [];
  const own = [...copies, ...valid].map(({ at }) => at);
  const state = JSON.stringify([record?.generation, members.map(({ status }) => status?.id), own]);
  if (before?.listedFor === state) return before;
  const puts = kept.map(({ id, notice }) => putLossNotice(machine.bucket, id, notice));
  const stored = await Promise.all([publishDivergenceNotices(machine, copies), ...puts]);
  const isStored = !stored.includes(false);
  const { alarm } = lossNoticeLifetimeMs;
  const outdated = { times: [...new Set([...(before?.times ?? []), ...own])] };
  if (record === undefined) return outdated;
  try {
    const keys = await listLossNoticeKeys(machine.bucket, now - alarm);
    const listed = selectLossNotices(keys, record, now, alarm).map(({ at }) => at);
    return { ...(isStored && { listedFor: state }), times: [...new Set([...listed, ...own])] };
  } catch (error) {
    logLine(`cannot list the notices of possible data loss: ${describeError(error)}`);
    return outdated;
  }
}

/** Whether writes may have been lost in the last hour; undefined if that is not known. */
export function hasRecentDataLoss(
  { listedFor, times }: DataLossState,
  now: number,
): boolean | undefined {
  if (times.some((at) => isLossRecent(at, now, lossNoticeLifetimeMs.alarm))) return true;
  return listedFor === undefined ? undefined : false;
}

/** Whether this machine has found damaged values in the last hour. Never throws. */
export async function hasFoundDamagedValues(now: number): Promise<boolean> {
  return (await listKeptLossNotices()).some(
    ({ id }) =>
      id.hasDamagedValues === true && isLossRecent(id.at, now, lossNoticeLifetimeMs.alarm),
  );
}
