/** Stores and lists the notices of possible data loss in the bucket. */

import {
  buildLossNoticeKey,
  buildLossNoticePrefix,
  type LossNotice,
  type LossNoticeId,
} from "../../../../components/contract/stored/lossNotices.ts";
import { allMemberNames, bucketKeys } from "../../../../components/contract/names/storage.ts";
import { describeError, logLine } from "../os/log.ts";
import type { ObjectStore } from "./objectStore.ts";
import type { Bucket } from "./s3.ts";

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
