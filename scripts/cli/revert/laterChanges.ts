/** Finds out whether the keys of an interrupted revert have changed since it made its plan. */

import { isCompactedError, type FailoverEtcdClient } from "../migration/failoverClient.ts";
import { formatKeySample } from "../migration/format.ts";
import { readRevisions } from "../migration/watch.ts";
import type { LiveRevertPlan } from "./live.ts";

/**
 * Says why the plan may not be the rest of the run that planned at `after`; undefined if it is. The
 * keys that that run has written need no write, so any change of a planned key is another's.
 */
export async function describeLaterChanges(
  etcd: FailoverEtcdClient,
  { writes, revision: upTo }: LiveRevertPlan,
  after: bigint,
): Promise<string | undefined> {
  const untouched = new Set(writes.map(({ key }) => key));
  const changed: Buffer[] = [];
  if (untouched.size === 0) return undefined;
  try {
    for await (const { changes } of readRevisions(etcd, { after, upTo })) {
      for (const { key } of changes) {
        if (untouched.delete(key.toString("latin1"))) changed.push(Buffer.from(key));
      }
    }
  } catch (error) {
    if (!isCompactedError(error)) throw error;
    return "a compaction or a restore hides what has happened to its keys since";
  }
  return changed.length === 0
    ? undefined
    : `a client has changed ${formatKeySample(changed)} since`;
}
