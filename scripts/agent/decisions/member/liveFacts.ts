/**
 * Derives a round's facts about etcd from what the agent has read. The agent and the simulation in
 * test/model do their own reads, and share these rules.
 */

import {
  findMajorityMemberList,
  type MemberList,
  type MemberStatus,
} from "../../cluster/memberList.ts";
import type { RecordReadResult, RosterMember } from "../../cluster/record.ts";
import type { VolumeContents } from "../../cluster/volumeMarker.ts";
import type { LiveEtcdFacts, OwnMemberFacts } from "../facts.ts";
import { isFirstStart } from "./nextAction.ts";

/** The state of etcd's systemd unit. */
export interface EtcdUnitFacts {
  /** Whether the unit has its start permit, and is active, starting or stopping. */
  readonly isUp: boolean;
  /** Whether etcd has told systemd that it is ready. */
  readonly isReady: boolean;
  readonly isCrashLooping: boolean;
  /** Whether etcd's settings were generated from the approved desired state. */
  readonly hasApprovedSettings: boolean;
}

/**
 * An etcd that is still starting counts as running, so that the agent does not interrupt it. It
 * does not count if it cannot succeed as it is: its settings are outdated, or it keeps crashing
 * before it has written a log.
 */
export function isEtcdRunning(unit: EtcdUnitFacts, disk: VolumeContents): boolean {
  const isStuck = disk.kind === "blank" && unit.isCrashLooping;
  return unit.isUp && (unit.isReady || (unit.hasApprovedSettings && !isStuck));
}

/** What a member knows in a round before it queries the other members. */
export interface LocalObservation {
  readonly self: Pick<OwnMemberFacts, "member" | "volumeId" | "generationWithoutSource">;
  readonly disk: VolumeContents;
  readonly record: RecordReadResult;
  /** SHA-256 of restore sources that this process found corrupt. */
  readonly unreadable: readonly string[];
  readonly running: boolean;
  /** Whether etcd has told systemd that it is ready. */
  readonly isReady: boolean;
  /** The status of this machine's etcd, if it answers. */
  readonly status: Pick<MemberStatus, "id" | "isLearner"> | undefined;
  /** The member list from this machine's etcd, if a quorum confirms it. */
  readonly ownList: MemberList | undefined;
  /** Whether an etcd that the agent cannot ask passes /readyz, which needs a quorum. */
  readonly servesReads?: boolean | undefined;
  /** Whether this member's keys were found to differ from another member's. */
  readonly hasMismatch: boolean;
}

function hasOlderGeneration({ disk, record }: LocalObservation): boolean {
  return (
    disk.kind === "data" &&
    record.kind === "present" &&
    disk.marker.generation < record.record.generation
  );
}

function hasSuspectData({ disk, hasMismatch }: LocalObservation): boolean {
  return disk.kind === "data" && (disk.damage !== undefined || hasMismatch);
}

/** Whether the next decision needs the other members' view, which the local etcd cannot give. */
export function shouldQueryPeers(local: LocalObservation): boolean {
  const { self, disk, record, unreadable } = local;
  if (record.kind !== "present") return false;
  if (hasOlderGeneration(local)) return true;
  if (local.running) return !local.isReady || local.status?.isLearner === true;
  return disk.kind === "blank"
    ? record.record.phase === "rollCall" || !isFirstStart(self, disk, record.record, unreadable)
    : hasSuspectData(local);
}

/** One member with a quorum is enough to wait for that quorum, or to rejoin through it. */
export function seesQuorum(local: LocalObservation, peerLists: readonly MemberList[]): boolean {
  return local.ownList !== undefined || local.servesReads === true || peerLists.length > 0;
}

/**
 * The member list that a majority of the other members return; data is set aside on nothing less.
 *
 * @param rosters the cluster record's roster and the last good record's. The larger counts, because
 * a compromised member could write a record in which it is the only other member. Members marked
 * as `leaving` count too, because a record with forged marks is saved as a good one.
 */
export function findPeerMajorityList(
  member: string,
  peerLists: readonly MemberList[],
  rosters: readonly (readonly RosterMember[])[],
): MemberList | undefined {
  const peerCounts = rosters.map((roster) => roster.filter(({ name }) => name !== member).length);
  return findMajorityMemberList(peerLists, Math.max(0, ...peerCounts));
}

/**
 * The member list whose other voters' keys must be compared before this member rejoins or gives up
 * its data; undefined if no comparison is needed, or none is possible.
 */
export function chooseListToCompare(
  local: LocalObservation,
  peerLists: readonly MemberList[],
  majorityList: MemberList | undefined,
): MemberList | undefined {
  const { disk, ownList } = local;
  if (disk.kind === "data" ? !hasSuspectData(local) : local.running) return undefined;
  return ownList ?? majorityList ?? (disk.kind === "blank" ? peerLists[0] : undefined);
}

/** The member id and cluster id in a write-ahead log. */
export interface WalIdentity {
  readonly memberId?: string | undefined;
  readonly clusterId?: string | undefined;
  /** Whether the log removes its own member id at or before the commit index. */
  readonly removed: boolean;
}

function isInOwnList({ ownList, status }: LocalObservation): boolean {
  return ownList?.members.some(({ id }) => id === status?.id) === true;
}

/** Removal is checked only when etcd does not become ready on existing data. */
function mayBeRemoved({ disk, isReady }: LocalObservation): boolean {
  return disk.kind === "data" && !isReady;
}

function mayBeLeftBehind(local: LocalObservation, majorityList: MemberList | undefined): boolean {
  return !isInOwnList(local) && majorityList !== undefined && hasOlderGeneration(local);
}

/** Whether `judgeMembership` needs the write-ahead log, which is too slow to read every round. */
export function shouldReadWal(
  local: LocalObservation,
  majorityList: MemberList | undefined,
): boolean {
  return mayBeRemoved(local) || mayBeLeftBehind(local, majorityList);
}

/** etcd never reuses a member id, so an id that has left its cluster's member list stays out. */
function isMemberRemoved(wal: WalIdentity | undefined, list: MemberList | undefined): boolean {
  if (wal?.memberId === undefined) return false;
  const isSameCluster = list !== undefined && list.clusterId === wal.clusterId;
  return wal.removed || (isSameCluster && !list.members.some(({ id }) => id === wal.memberId));
}

/**
 * Decides whether this member was removed, and whether the cluster of its data still has a quorum
 * or the others have moved on. Every generation has its own cluster id.
 */
export function judgeMembership(
  local: LocalObservation,
  majorityList: MemberList | undefined,
  wal: WalIdentity | undefined,
): Pick<LiveEtcdFacts, "removed" | "ownCluster" | "listed"> {
  const removed = mayBeRemoved(local) && isMemberRemoved(wal, majorityList);
  if (local.ownList !== undefined && isInOwnList(local)) {
    // Learners count: a promotion may be under way, and only members of the roster may vote.
    const listed = local.ownList.members.flatMap(({ peerUrls }) => peerUrls);
    return { removed, ownCluster: "alive", listed };
  }
  const isOtherCluster = wal?.clusterId !== undefined && wal.clusterId !== majorityList?.clusterId;
  return mayBeLeftBehind(local, majorityList) && isOtherCluster
    ? { removed, ownCluster: "left" }
    : { removed };
}

/** Measures how long there has been no quorum. Starting etcd resets it, so etcd can find one. */
export class QuorumLossTimer {
  #startSeconds: number;
  #wasRunning = false;

  constructor(nowSeconds: number) {
    this.#startSeconds = nowSeconds;
  }

  recordRound(
    { running, quorum }: Pick<LiveEtcdFacts, "running" | "quorum">,
    nowSeconds: number,
  ): void {
    if (quorum || (running && !this.#wasRunning)) this.#startSeconds = nowSeconds;
    this.#wasRunning = running;
  }

  elapsedSeconds(nowSeconds: number): number {
    return nowSeconds - this.#startSeconds;
  }
}
