/** Stores and lists the notices of possible data loss, in the bucket and on this machine. */

import { z } from "zod";

import {
  buildLossNoticeKey,
  buildLossNoticePrefix,
  isLossRecent,
  lossNoticeLifetimeMs,
  lossNoticeSchema,
  type LossNotice,
  type LossNoticeId,
} from "../../../../components/contract/stored/lossNotices.ts";
import { allMemberNames, bucketKeys } from "../../../../components/contract/names/storage.ts";
import { describeError, logLine } from "../os/log.ts";
import type { ObjectStore } from "./objectStore.ts";
import type { Bucket } from "./s3.ts";
import { readFileIfExists, writeFileDurably } from "../os/files.ts";
import { paths } from "../os/paths.ts";

/**
 * Stores a notice, unless it is there already. Returns false instead of throwing, because a notice
 * must not hold up the repair that it reports.
 */
export async function putLossNotice(
  store: ObjectStore,
  id: LossNoticeId,
  notice: LossNotice,
): Promise<boolean> {
  try {
    await store.put(buildLossNoticeKey(id), `${JSON.stringify(notice)}\n`, { ifNoneMatch: "*" });
    return true;
  } catch (error) {
    logLine(`cannot store the notice that ${notice.what}: ${describeError(error)}`);
    return false;
  }
}

/** Lists the keys of all members' notices since a time, those of removed members included. */
export async function listLossNoticeKeys(bucket: Bucket, since: number): Promise<string[]> {
  const listings = await Promise.all(
    allMemberNames.map(async (member) =>
      bucket.list(bucketKeys.lossNotices(member), {
        after: buildLossNoticePrefix(member, since),
        // An agent writes a few notices an hour at most, so one page is enough.
        isPast: () => true,
      }),
    ),
  );
  return listings.flatMap(({ objects }) => objects.map(({ key }) => key));
}

const keptNoticeSchema = z.object({
  id: z.object({
    member: z.string(),
    at: z.number(),
    generation: z.int(),
    source: z.string().optional(),
    hasVanishedKeys: z.boolean().optional(),
    hasDamagedValues: z.boolean().optional(),
  }),
  notice: lossNoticeSchema,
});

/** The last week's notices that this machine has kept. Never throws. */
export async function listKeptLossNotices(): Promise<z.infer<typeof keptNoticeSchema>[]> {
  const kept = await readFileIfExists(paths.lossNotices)
    .then((text = "[]") => keptNoticeSchema.array().parse(JSON.parse(text)))
    .catch(() => []);
  return kept.filter(({ id }) => isLossRecent(id.at, Date.now(), lossNoticeLifetimeMs.status));
}

/** Keeps a notice on this machine, which raises the alarm even if S3 refuses it. Never throws. */
export async function keepLossNotice(id: LossNoticeId, notice: LossNotice): Promise<void> {
  const kept = [...(await listKeptLossNotices()), { id, notice }];
  await writeFileDurably(paths.lossNotices, JSON.stringify(kept)).catch((error: unknown) => {
    logLine(`cannot keep the notice that ${notice.what}: ${describeError(error)}`);
  });
}

/**
 * Keeps and stores a notice, from which upkeep raises the alarm. Returns false if this machine has
 * reported the same loss in the last week. Never throws.
 */
export async function raiseLossNotice(
  store: ObjectStore,
  id: LossNoticeId,
  notice: LossNotice,
): Promise<boolean> {
  const kept = await listKeptLossNotices();
  if (kept.some((each) => each.notice.missing === notice.missing)) return false;
  await keepLossNotice(id, notice);
  await putLossNotice(store, id, notice);
  return true;
}
