/** Reads the selected keys as they were at a restore point. */

import { createKeyTest, type KeySelection } from "../../../components/contract/api/keySelection.ts";
import type { AgentResponse } from "../../../components/contract/api/agentApi.ts";
import { describePointMismatch } from "../../../components/contract/api/pastKeys.ts";
import { NonRetryableError } from "../../../components/contract/util/retry.ts";
import type { RestorePointRequest } from "../../../components/contract/api/pointRequest.ts";
import type { Bucket } from "../adapters/aws/s3.ts";
import { findBoundaryChanges } from "./keyChanges.ts";
import type { HistoryWorkDir } from "./laterDatabase.ts";
import type { ClusterRoster } from "./logWindow.ts";
import { createPointSearch, describeUploadLag, searchPoint } from "./pointSearch.ts";

export type PastKeysRequest = KeySelection & {
  readonly moment: RestorePointRequest;
  /** Whether the keys are for a revert, which needs extra fields, and keys that can be trusted. */
  readonly isPlan?: boolean;
};

/** Reads the keys at a restore point, in any generation. Changes nothing. */
export async function readPastKeys(
  bucket: Bucket,
  cluster: ClusterRoster,
  request: PastKeysRequest,
  workDir: HistoryWorkDir,
): Promise<AgentResponse<"keys">> {
  const { moment, isPlan = false } = request;
  const selects = createKeyTest(request);
  const search = await createPointSearch(bucket, cluster, workDir);
  const found = await searchPoint({ ...search, selects }, moment);
  const { history, revision, keys, mismatch } = found;
  // The agent refuses, because the command of an earlier release would ignore the mismatch.
  if (isPlan && mismatch !== undefined)
    throw new NonRetryableError(describePointMismatch(mismatch));
  const lag = describeUploadLag(found, workDir.liveReading);
  if (lag !== undefined) {
    throw new NonRetryableError(
      `${lag}: try again when the upload has caught up (see the alarm journal-old), or choose an earlier time`,
    );
  }
  return {
    generation: history.backup.rank.generation,
    revision,
    keys,
    boundary: findBoundaryChanges(history.revisions, revision, selects),
    ...(mismatch && { mismatch }),
    ...(isPlan && { hasBackup: search.backups[0]?.rank.generation === cluster.generation }),
  };
}
