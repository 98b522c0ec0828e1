/**
 * Checks a replay against the revisions that the cluster really had. The log holds requests, not
 * their outcomes, and etcd 3.5 and 3.6 apply some transactions in a replay that they refused live.
 */

import type { ReplayMismatch } from "../../../components/contract/api/replayMismatch.ts";
import type { BackupInfo } from "./backupKey.ts";
import type { MemberStatus } from "./memberList.ts";

/** After the log entry `index`, a live member's revision lay between `min` and `max`, inclusive. */
export interface RevisionReading {
  readonly index: number;
  readonly min: number;
  readonly max: number;
}

/**
 * Bounds the revision at the applied index of the first of a member's two successive statuses. etcd
 * reads the revision before the indexes, and an entry raises the revision before it counts as
 * applied. So a leader's first revision may include one more entry, if one was committed, and the
 * second lacks none. Any other member's may include every committed entry, because it can install a
 * snapshot.
 */
export function deriveRevisionReading(
  first: Pick<MemberStatus, "revision" | "raftIndex" | "raftAppliedIndex">,
  second: Pick<MemberStatus, "revision">,
  role: "leader" | "any",
): RevisionReading {
  const unapplied = Math.max(0, Number(first.raftIndex - first.raftAppliedIndex));
  return {
    index: Number(first.raftAppliedIndex),
    min: Number(first.revision) - (role === "leader" ? Math.min(1, unapplied) : unapplied),
    max: Number(second.revision),
  };
}

/** The exact readings that a generation's backups have in their keys. */
export function listBackupReadings(
  backups: readonly Pick<BackupInfo, "rank" | "revision">[],
  generation: number,
): RevisionReading[] {
  return backups
    .filter(({ rank }) => rank.generation === generation)
    .map(({ rank, revision }) => ({ index: rank.index, min: revision, max: revision }));
}

/**
 * Compares a replay's revision after one entry with readings of the same generation. Each entry
 * adds one revision or none, so a reading at another entry sets bounds too, if looser ones.
 *
 * @returns undefined if no reading contradicts the replay, which is also so without any reading
 */
export function findReplayMismatch(
  readings: readonly RevisionReading[],
  { index, revision }: { readonly index: number; readonly revision: number },
): ReplayMismatch | undefined {
  let [min, max] = [-Infinity, Infinity];
  for (const reading of readings) {
    min = Math.max(min, reading.min - Math.max(0, reading.index - index));
    max = Math.min(max, reading.max + Math.max(0, index - reading.index));
  }
  if (revision < min) return { index, replayed: revision, live: min };
  return revision > max ? { index, replayed: revision, live: max } : undefined;
}
