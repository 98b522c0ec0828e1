/**
 * Decides at which revision a generation begins. Clients may have seen revisions that a restore
 * loses, and those must never be reused for other writes.
 *
 * The surviving data cannot show how far the cluster had come: the newest copies may be lost, or in
 * another cluster's bucket. The clock can. A generation begins at the revision that a cluster
 * writing faster than etcd can would have reached by now. The copies count too, in case a clock is
 * wrong now or was wrong at an earlier restore.
 */

import { parseRaisedIndex } from "../../../../components/contract/stored/raisedLog.ts";
import { parseBackupKey } from "../../cluster/backupKey.ts";
import type { ClusterRecord } from "../../cluster/record.ts";
import type { RollCallFacts } from "../facts.ts";

/** An upper bound on the revisions that etcd can create in a millisecond. */
const maxRevisionsPerMs = 100;

/**
 * The revision clock's zero, before any cluster existed. So late a date keeps revisions at 14
 * digits until 2056, which some clients' number types need.
 */
const revisionClockStartMs = Date.UTC(2025, 0, 1);

/**
 * Minimum bump above the highest known revision, to cover writes that left no trace: more than a
 * day at ten thousand writes a second.
 */
const minRevisionBump = 1_000_000_000;

/**
 * Revisions more than three years ahead of the revision clock are not believed, or a compromised
 * member could exhaust the revision space.
 */
const maxRevisionsAheadOfClock = 10_000_000_000_000;

/** The attestations and backups that show which revisions clients may have seen. */
export type RevisionEvidence = Pick<RollCallFacts, "attestations" | "backups">;

/**
 * How much to add to the revision of the next generation's source.
 * @param revision the source's current revision
 * @param now in milliseconds since 1970
 */
export function computeRevisionBump(
  revision: number,
  record: Pick<ClusterRecord, "generation" | "source" | "token">,
  evidence: RevisionEvidence,
  now: number,
): number {
  const byClock = Math.max(0, now - revisionClockStartMs) * maxRevisionsPerMs;
  const known = Math.max(
    revision,
    Math.min(findHighestKnownRevision(record, evidence), byClock + maxRevisionsAheadOfClock),
  );
  return Math.max(byClock, known + minRevisionBump) - revision;
}

/**
 * The highest revision that any known log entry can have created. An entry creates at most one
 * revision, so the revision's lead over the log index never grows.
 */
function findHighestKnownRevision(
  { generation, source, token }: Pick<ClusterRecord, "generation" | "source" | "token">,
  { attestations, backups }: RevisionEvidence,
): number {
  const leads = new Map<number, number>();
  const leadOf = (of: number): number => leads.get(of) ?? 0;
  const raise = (of: number, lead: number): unknown => leads.set(of, Math.max(leadOf(of), lead));
  for (const { rank, revision } of backups.flatMap(({ key }) => parseBackupKey(key) ?? [])) {
    raise(rank.generation, revision - rank.index);
  }
  // A raised log begins at the number of its first revision, so the revision has no lead.
  const raisedIndex = parseRaisedIndex(token);
  if (source.kind === "snapshot" && raisedIndex === undefined) {
    raise(generation, leadOf(source.rank.generation) + source.rank.index + source.bump);
  }
  return [
    ...attestations.flatMap(({ data, setAside }) => [data ?? [], setAside].flat()),
    ...backups.flatMap((backup) => [backup, ...(backup.journal ?? [])]).map(({ rank }) => rank),
  ].reduce(
    (most, rank) => Math.max(most, leadOf(rank.generation) + rank.index),
    leadOf(generation) + (raisedIndex ?? 0),
  );
}
