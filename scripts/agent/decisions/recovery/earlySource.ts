/**
 * Decides how members use the time in which they wait for lost volumes: a survivor prepares a source
 * early, and the others prefetch it. The roll call still chooses the copy.
 */

import { compareLogPositions, type LogPosition } from "../../cluster/logPosition.ts";
import { isCopyIntact } from "../../cluster/memberReports.ts";
import type { ClusterRecord } from "../../cluster/record.ts";
import type { DatedObject } from "../backup/copyExpiry.ts";
import type { AgentAction, AgentFacts, GenerationSource } from "../facts.ts";

/** `prepare` and `prefetch` are carried out only if `isMajorityLost` holds too. */
export type EarlyWork = "prepare" | "prefetch" | "discard" | "none";

export function planEarlyWork(
  { self, disk, record: view, live }: AgentFacts,
  action: AgentAction,
): EarlyWork {
  if (live.quorum) return "discard";
  if (view.kind !== "present" || self.recovery === "manual") return "none";
  const { record } = view;
  if (disk.kind === "data" && disk.marker.generation < record.generation) return "discard";
  if (action.kind === "refuse" || !record.formed || self.restoreRequest) return "none";
  if (disk.kind !== "data") return "prefetch";
  const isIntact = disk.damage === undefined && live.mismatch === undefined;
  return isIntact && action.kind === "wait" && action.name === "quorum" ? "prepare" : "none";
}

/** The data from which a source was prepared early. */
export interface EarlySourceOrigin {
  readonly clusterUid: string;
  readonly volumeId: string;
  readonly rank: LogPosition;
}

/**
 * Whether an early source holds exactly the copy that the roll call chose. Within a generation, logs
 * that end with the same term and index are equal.
 */
export function isChosenCopy(
  origin: EarlySourceOrigin,
  chosen: Extract<GenerationSource, { kind: "own" }>,
  record: ClusterRecord,
  { self, disk, roll }: AgentFacts,
): boolean {
  const attested = roll.attestations.find(({ member }) => member === self.member);
  return (
    chosen.folder === undefined &&
    disk.kind === "data" &&
    disk.damage === undefined &&
    isCopyIntact(attested?.data, record.generation) &&
    origin.clusterUid === record.clusterUid &&
    origin.volumeId === self.volumeId &&
    compareLogPositions(origin.rank, chosen.rank) === 0
  );
}

/** An older source is most likely left over. If it is not, it is downloaded after the roll call. */
const maxPrefetchAgeMs = 3_600_000;

/** The sources that were stored after the current generation's, the newest first. */
export function selectSourcesToPrefetch<T extends DatedObject>(
  sources: readonly T[],
  { source }: ClusterRecord,
  now: number,
): T[] {
  const current = sources.find(({ key }) => source.kind === "snapshot" && source.key === key);
  const after = Math.max(current?.storedAt ?? 0, now - maxPrefetchAgeMs);
  return sources
    .filter(({ storedAt = 0 }) => storedAt > after)
    .sort((a, b) => (b.storedAt ?? 0) - (a.storedAt ?? 0));
}
