/**
 * Lists the copies of the data for an operator's restore, and finds the one that the operator has
 * named.
 */

import { NonRetryableError } from "../../../components/contract/util/retry.ts";
import { bucketKeys } from "../../../components/contract/names/storage.ts";
import { attachArchivedLog } from "../archive/list.ts";
import { listBackupFacts } from "../backup/store.ts";
import type { RollCallAttestation } from "../cluster/memberReports.ts";
import type { ClusterRecord } from "../cluster/record.ts";
import type { RestoreCutoff } from "../decisions/facts.ts";
import {
  rankRestoreCandidates,
  type RestoreCandidate,
} from "../decisions/recovery/restoreSources.ts";
import type { ActionContext } from "./context.ts";
import { listLeaderObjects } from "../history/logWindow.ts";

/** The copy of the data that an operator wants to restore. */
export interface CopyChoice {
  /** Name of the copy to restore; the newest copy by default. */
  readonly copy: string | undefined;
  /** If the copy is a backup, the log archive is replayed on top of it up to this entry. */
  readonly cut?: RestoreCutoff | undefined;
}

/**
 * Lists all copies in the bucket and in the attestations, newest first, and picks the chosen one.
 */
export async function listRestoreCandidates(
  { machine: { bucket }, processState }: Pick<ActionContext, "machine" | "processState">,
  record: ClusterRecord,
  attestations: readonly RollCallAttestation[],
  { copy, cut }: CopyChoice,
): Promise<{ candidates: RestoreCandidate[]; chosen: RestoreCandidate | undefined }> {
  const known = await listBackupFacts(bucket, record.generation);
  const backups = await attachArchivedLog(bucket, known, processState.unreadable, record);
  const unreadable = [...processState.unreadable];
  // The record keeps naming a source that has expired.
  const sources = (await bucket.list(bucketKeys.source(""))).objects.map(({ key }) => key);
  const candidates = rankRestoreCandidates(record, { attestations, backups, unreadable }).filter(
    ({ source }) => source.kind !== "named" || sources.includes(source.key),
  );
  const named = copy === undefined ? candidates[0] : candidates.find(({ name }) => name === copy);
  if (copy !== undefined && named === undefined)
    throw new NonRetryableError(`there is no copy ${copy}`);
  if (named === undefined || cut === undefined) return { candidates, chosen: named };
  if (named.source.kind !== "backup") throw new NonRetryableError(`${named.name} is not a backup`);
  const journal = await listLeaderObjects(bucket, record, named.rank, cut.index);
  const backup = { ...named.source.backup, journal };
  return { candidates, chosen: { ...named, source: { kind: "backup", backup, cut } } };
}
