/** Reports this member's diverged copies in the bucket, where the notice outlives the volume. */

import {
  isLossRecent,
  lossNoticeLifetimeMs,
} from "../../../components/contract/stored/lossNotices.ts";
import { putLossNotice } from "../adapters/aws/lossNoticeStore.ts";
import type { Machine } from "../adapters/machine/desiredState.ts";
import type { DivergedCopy } from "../adapters/volume/divergedCopies.ts";
import { describeDivergenceLoss } from "../decisions/recovery/lossNotices.ts";

/**
 * Returns whether all notices are in the bucket now. A copy always gives the same key, so this may
 * be repeated. Never throws.
 */
export async function publishDivergenceNotices(
  { bucket, member }: Pick<Machine, "bucket" | "member">,
  copies: readonly DivergedCopy[],
): Promise<boolean> {
  let areAllStored = true;
  for (const { at, generation, volumeId } of copies) {
    if (!isLossRecent(at, Date.now(), lossNoticeLifetimeMs.status)) continue;
    const notice = describeDivergenceLoss(member, volumeId);
    if (!(await putLossNotice(bucket, { member, at, generation }, notice))) areAllStored = false;
  }
  return areAllStored;
}
