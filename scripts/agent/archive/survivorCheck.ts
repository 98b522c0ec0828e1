/**
 * Checks a survivor's data against the revisions in the bucket. The survivor may have applied a
 * transaction that the leader refused: as a follower, or when its own log was replayed.
 */

import { join } from "node:path";

import {
  describeReplayMismatch,
  type ReplayMismatch,
} from "../../../components/contract/api/replayMismatch.ts";
import type { Bucket } from "../adapters/aws/s3.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { readNearbyBackupReadings } from "../backup/readings.ts";
import type { LogPosition } from "../cluster/logPosition.ts";
import { findReplayMismatch, type RevisionReading } from "../cluster/revisionReadings.ts";
import type { BackupCandidate } from "../decisions/facts.ts";
import { fetchObjectReadings } from "./download.ts";

/**
 * Compares a survivor's last revision with the backups, and with the last upload that it contains.
 * What cannot be fetched is left out, because no recovery may wait for this check.
 *
 * @param backups as a roll call lists them, with the log after the newest
 */
export async function checkSurvivorAgainstArchive(
  bucket: Bucket,
  backups: readonly BackupCandidate[],
  { generation, index, revision }: LogPosition & { readonly revision: number },
  folder: string,
): Promise<ReplayMismatch | undefined> {
  const readings: RevisionReading[] = [];
  const [last] = backups
    .flatMap(({ journal = [] }) => journal)
    .filter(({ rank }) => rank.generation === generation && rank.index <= index)
    .sort((a, b) => b.rank.index - a.rank.index);
  try {
    readings.push(...(await readNearbyBackupReadings(bucket, { generation, index })));
    if (last) readings.push(...(await fetchObjectReadings(bucket, last, join(folder, "piece"))));
  } catch (error) {
    logLine(`this copy is not fully compared with the bucket: ${describeError(error)}`);
  }
  const mismatch = findReplayMismatch(readings, { index, revision });
  if (mismatch !== undefined) logLine(describeReplayMismatch(mismatch));
  return mismatch;
}
