/**
 * Checks the cluster record against the running cluster. Every member can write the record, so a
 * compromised one could write anything there. But while a cluster has a quorum, its generation does
 * not end and none of its members disappears.
 */

import { buildPeerUrl } from "../../cluster/memberList.ts";
import { maxRecordEpoch, type ClusterRecord, type RecordReadResult } from "../../cluster/record.ts";
import type { VolumeMarker } from "../../cluster/volumeMarker.ts";
import type { LiveEtcdFacts } from "../facts.ts";

/**
 * Why a record cannot be right for a member whose own etcd has a quorum; undefined when it can.
 *
 * @param lastGood the last correct record; within a generation, it stays true which members have
 * started
 *
 * @param listed peer URLs in etcd's member list, which a member leaves before it leaves the roster
 */
export function findRecordContradiction(
  { clusterUid, generation, member, volumeId }: VolumeMarker,
  record: ClusterRecord,
  lastGood: ClusterRecord | undefined,
  listed: readonly string[] = [],
): string | undefined {
  if (record.clusterUid !== clusterUid) {
    return `it belongs to cluster ${record.clusterUid}, and this is cluster ${clusterUid}`;
  }
  if (record.generation !== generation) {
    return `it is at generation ${record.generation}, but generation ${generation} has a quorum`;
  }
  const entry = record.roster.find(({ name }) => name === member);
  if (entry?.volumeId !== volumeId) {
    return `it ${entry === undefined ? `does not list ${member}` : `lists ${member} with ${entry.volumeId}`}, which is part of the quorum with ${volumeId}`;
  }
  if (record.epoch > maxRecordEpoch) {
    return `its epoch ${record.epoch} is impossibly high`;
  }
  if (lastGood === undefined) {
    return undefined;
  }
  const isListed = (name: string): boolean => record.roster.some((other) => other.name === name);
  const dropped = lastGood.roster.find(
    ({ name, address }) => listed.includes(buildPeerUrl(address)) && !isListed(name),
  );
  if (dropped !== undefined) {
    return `it does not list ${dropped.name}, which is in etcd's member list`;
  }
  const forgotten = lastGood.joined.find((name) => isListed(name) && !record.joined.includes(name));
  return forgotten !== undefined || (lastGood.formed && !record.formed)
    ? `it says that ${forgotten ?? "a quorum"} never started in generation ${generation}`
    : undefined;
}

/** Whether there is a record object to check, and a quorum that confirms this member's data. */
export function canCheckRecord(view: RecordReadResult, { ownCluster }: LiveEtcdFacts): boolean {
  return view.kind !== "absent" && view.etag !== undefined && ownCluster === "alive";
}

/**
 * Checks the cluster record against the running cluster. `good` is the current record if it
 * matches; `lastGood` is the record saved on the volume, if that one still matches the data.
 */
export function checkRecord(
  marker: VolumeMarker,
  view: RecordReadResult,
  saved: ClusterRecord | undefined,
  { listed }: LiveEtcdFacts,
): Record<"good" | "lastGood", ClusterRecord | undefined> {
  const lastGood =
    saved && findRecordContradiction(marker, saved, undefined) === undefined ? saved : undefined;
  const isGood =
    view.kind === "present" &&
    findRecordContradiction(marker, view.record, lastGood, listed) === undefined;
  return { good: isGood ? view.record : undefined, lastGood };
}
