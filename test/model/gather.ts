/**
 * Simulates an agent's reads, one at a time; the world moves on in between. The agent's own
 * functions derive the facts from them.
 */

import { detectStaleVolume } from "../../scripts/agent/cluster/memberReports.ts";
import type {
  AgentAction,
  AgentFacts,
  LiveEtcdFacts,
} from "../../scripts/agent/decisions/facts.ts";
import type { VolumeContents } from "../../scripts/agent/cluster/volumeMarker.ts";
import { buildPeerUrl, type MemberList } from "../../scripts/agent/cluster/memberList.ts";
import {
  chooseListToCompare,
  findPeerMajorityList,
  isEtcdRunning,
  judgeMembership,
  seesQuorum,
  shouldQueryPeers,
  shouldReadWal,
  type LocalObservation,
  type WalIdentity,
} from "../../scripts/agent/decisions/member/liveFacts.ts";
import { canCheckRecord, checkRecord } from "../../scripts/agent/decisions/member/recordCheck.ts";
import type { ClusterRecord, RecordReadResult } from "../../scripts/agent/cluster/record.ts";
import type { RollCallObserver } from "../../scripts/agent/recovery/observe.ts";
import { perform } from "./coroutines.ts";
import type { Etcd } from "./etcd.ts";
import { configurationAt, nameOf, positionAt, type Configuration } from "./log.ts";
import { isLearner, readMembers } from "./requests.ts";
import { readRecord, type Steps } from "./store.ts";
import { findVolume } from "./volumeTrouble.ts";
import type { Machine, ProcessState, World } from "./world.ts";
import { compareOthers, compareOwnKeys, examineCrashes } from "./wrongKeys.ts";

/** An agent process, and what it remembers. */
export interface Agent {
  readonly world: World;
  readonly machine: Machine;
  readonly processState: ProcessState;
  readonly rolls: RollCallObserver;
}

/** One round's decision, and what it was made from. */
export interface Decision {
  readonly action: AgentAction;
  readonly facts: AgentFacts;
  readonly etag: string | undefined;
}

/** How often etcd may end by itself before the agent takes it for not running. */
const restartsBeforeLooking = 3;

/** One round's facts, and the version of the record that they rest on. */
export function* gather(agent: Agent): Steps<{ facts: AgentFacts; etag: string | undefined }> {
  const { world, machine } = agent;
  const { member } = machine;
  const restoreRequest = world.requestOn(machine);
  const view = yield* readRecord(world, member);
  yield "looks at the volume";
  if (view.kind === "present") noteOlderCopy(agent);
  const disk = findVolume(world, machine, agent.processState);
  yield "asks etcd";
  const live = ask(agent, view, disk);
  const self = { ...describeSelf(agent), restoreRequest };
  const roll = yield* perform(agent, undefined, () => agent.rolls.observe(self, view, live, disk));
  return {
    etag: view.kind === "absent" ? undefined : view.etag,
    facts: { self, disk, record: view, live, roll, ...keepGoodRecord(agent, view, disk, live) },
  };
}

export function describeSelf({ world, machine }: Agent): AgentFacts["self"] {
  const { member } = machine;
  return {
    member: member.name,
    volumeId: member.volumeId,
    instanceId: machine.instanceId,
    firstMember: member.index < world.scenario.size && member.volumeId === member.configured,
    recovery: world.scenario.recovery,
    quorumLossSeconds: 180,
    reportsEarly: world.scenario.byEvidence === true,
  };
}

/** Saves a good cluster record on the volume, or returns the saved one if the current is wrong. */
function keepGoodRecord(
  { world, machine }: Agent,
  view: RecordReadResult,
  disk: VolumeContents,
  live: LiveEtcdFacts,
): Pick<AgentFacts, "lastGood"> {
  if (disk.kind !== "data" || !canCheckRecord(view, live)) return {};
  const { data } = world.volumeOf(machine.member);
  const { good, lastGood } = checkRecord(disk.marker, view, data?.goodRecord, live);
  if (good !== undefined && data !== undefined) data.goodRecord = good;
  return good === undefined && lastGood !== undefined ? { lastGood } : {};
}

/**
 * A volume that is older than the member's report in the bucket counts as damaged, because entries
 * are missing.
 */
export function noteOlderCopy({ world, machine }: Agent): void {
  const { name } = machine.member;
  const volume = world.volumeOf(machine.member);
  const { data } = volume;
  if (
    world.rules.order.reached &&
    volume.exists &&
    machine.service === "stopped" &&
    data?.wal !== undefined &&
    data.damage === undefined
  ) {
    const index = BigInt(positionAt(data.wal, data.wal.entries.length).index);
    const reason = detectStaleVolume({ memberId: data.wal.id, index }, world.reached.get(name));
    if (reason === undefined) return;
    world.say(name, reason);
    data.damage = reason;
  }
}

/** Processes of other members of the roster that can be reached. */
export function reachable(world: World, { member }: Machine): Etcd[] {
  const roster = world.record?.roster;
  return world.running().filter((each) => {
    const there = world.members.get(each.name);
    return (
      there !== undefined &&
      there !== member &&
      (member.cut & (1 << there.index)) === 0 &&
      (roster === undefined || roster.some(({ name }) => name === each.name))
    );
  });
}

/** The member list that a quorum confirms to one of the others. */
export function askOthers(world: World, machine: Machine): Configuration | undefined {
  return listsOfOthers(world, machine)[0];
}

function listsOfOthers(world: World, machine: Machine): List[] {
  return reachable(world, machine).flatMap((other) => {
    const list = readMembers(world, other);
    const { clusterId } = other.wal;
    // The compromised member is evicted when the faults end, and its replacement is honest.
    if (other.name === world.hostile?.member && world.chaos && world.random.chance(0.3)) {
      return [{ ...(list ?? other.configuration), ...withoutMember(other, machine), clusterId }];
    }
    return list === undefined ? [] : [{ ...list, clusterId }];
  });
}

type List = Configuration & { readonly clusterId: string };

/** A compromised member's answer: a list without the member that asks. */
function withoutMember({ configuration }: Etcd, { member }: Machine): Pick<List, "voters"> {
  return { voters: configuration.voters.filter((id) => nameOf(id) !== member.name) };
}

function toMemberList(world: World, { clusterId, voters, learners }: List): MemberList {
  const members = [...voters, ...learners].map((id) => {
    const name = nameOf(id);
    const peerUrls = [buildPeerUrl(world.members.get(name)?.address ?? "")];
    return { id, name, peerUrls, isLearner: learners.includes(id) };
  });
  return { clusterId, members };
}

function observeLocally(
  { world, machine, processState }: Agent,
  record: RecordReadResult,
  disk: VolumeContents,
): LocalObservation {
  const { member, etcd, service } = machine;
  // Here an etcd is ready only while it has a leader; a real one stays ready when it loses it.
  const isReady = etcd?.leader !== undefined;
  const isCrashLooping = machine.restarts >= restartsBeforeLooking;
  const unit = { isUp: service !== "stopped", isReady, isCrashLooping, hasApprovedSettings: true };
  const running = isEtcdRunning(unit, disk);
  const own = etcd && readMembers(world, etcd);
  return {
    self: { member: member.name, volumeId: member.volumeId },
    disk,
    record,
    unreadable: [...processState.unreadable],
    running,
    isReady,
    status: etcd && { id: etcd.id, isLearner: !etcd.votes },
    ownList: own && toMemberList(world, { ...own, clusterId: etcd.wal.clusterId }),
    hasMismatch: processState.mismatch.beginRound(running, disk),
  };
}

function readWalIdentity({ world, machine }: Agent): WalIdentity | undefined {
  const wal = world.volumeOf(machine.member).data?.wal;
  if (wal === undefined) return undefined;
  const removed = configurationAt(wal, wal.commit).removed.includes(wal.id);
  return { memberId: wal.id, clusterId: wal.clusterId, removed };
}

/** The rosters against which a majority is counted; broken variants leave some out. */
function listRosters({ world, machine }: Agent, view: RecordReadResult): ClusterRecord["roster"][] {
  const { majority, lastRoster } = world.rules.order;
  const last = lastRoster ? world.volumeOf(machine.member).data?.goodRecord : undefined;
  const roster = view.kind === "present" ? view.record.roster : [];
  return majority ? [roster, last?.roster ?? []] : [];
}

export function ask(agent: Agent, view: RecordReadResult, disk: VolumeContents): LiveEtcdFacts {
  const { world, machine, processState } = agent;
  examineCrashes(agent);
  const local = observeLocally(agent, view, disk);
  const { running, ownList } = local;
  const peerLists = (shouldQueryPeers(local) ? listsOfOthers(world, machine) : []).map((list) =>
    toMemberList(world, list),
  );
  const majorityList = findPeerMajorityList(
    machine.member.name,
    peerLists,
    listRosters(agent, view),
  );
  const quorum = seesQuorum(local, peerLists);
  processState.quorumLoss.recordRound({ running, quorum }, world.now);
  if (ownList !== undefined) compareOwnKeys(agent, ownList);
  const list = chooseListToCompare(local, peerLists, majorityList);
  const compared = list === undefined ? { othersAgree: false } : compareOthers(agent, list);
  const wal = shouldReadWal(local, majorityList) ? readWalIdentity(agent) : undefined;
  return {
    running,
    quorum,
    withoutQuorumSeconds: processState.quorumLoss.elapsedSeconds(world.now),
    someoneAnswers: view.kind === "absent" && reachable(world, machine).length > 0,
    learner: machine.etcd !== undefined && isLearner(machine.etcd),
    ...judgeMembership(local, majorityList, wal),
    ...compared,
    ...processState.mismatch.endRound({ running, ...compared }, world.now),
  };
}
