/**
 * Simulates an agent's reads, one at a time; the world moves on in between. The agent's own
 * functions derive the facts from them.
 */

import type {
  RollCallAttestation,
  MemberReport,
} from "../../scripts/agent/cluster/memberReports.ts";
import type {
  AgentAction,
  AgentFacts,
  LiveEtcdFacts,
  RollCallFacts,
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
} from "../../scripts/agent/decisions/liveFacts.ts";
import { canCheckRecord, checkRecord } from "../../scripts/agent/decisions/recordCheck.ts";
import type { ClusterRecord, RecordReadResult } from "../../scripts/agent/cluster/record.ts";
import { bucketKeys } from "../../components/contract/storage.ts";
import { Abandoned, leaderOf, type Etcd } from "./etcd.ts";
import { withLog } from "./logArchive.ts";
import { configurationAt, nameOf, positionAt, type Configuration } from "./log.ts";
import { isLearner, readMembers } from "./requests.ts";
import { read, readRecord, type Steps } from "./store.ts";
import { findVolume } from "./volumeTrouble.ts";
import type { Machine, ProcessState, World } from "./world.ts";
import { compareOthers, compareOwnKeys, examineCrashes } from "./wrongKeys.ts";

/** An agent process, and what it remembers. */
export interface Agent {
  readonly world: World;
  readonly machine: Machine;
  readonly processState: ProcessState;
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
  noteOlderCopy(agent, view);
  const disk = findVolume(world, machine, agent.processState);
  yield "asks etcd";
  const live = ask(agent, view, disk);
  const roll = yield* readRoll(agent, view, live);
  return {
    etag: view.kind === "absent" ? undefined : view.etag,
    facts: {
      self: {
        member: member.name,
        volumeId: member.volumeId,
        instanceId: machine.instanceId,
        firstMember: member.index < world.scenario.size && member.volumeId === member.configured,
        recovery: world.scenario.recovery,
        quorumLossSeconds: 180,
        reportsEarly: world.scenario.byEvidence === true,
        restoreRequest,
      },
      disk,
      record: view,
      live,
      roll,
      ...keepGoodRecord(agent, view, disk, live),
    },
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
function noteOlderCopy({ world, machine }: Agent, view: RecordReadResult): void {
  const { name } = machine.member;
  const volume = world.volumeOf(machine.member);
  const { data } = volume;
  const reached = world.reached.get(name);
  if (
    world.rules.order.reached &&
    view.kind === "present" &&
    volume.exists &&
    machine.service === "stopped" &&
    data?.wal !== undefined &&
    data.damage === undefined &&
    data.wal.id === reached?.id &&
    positionAt(data.wal, data.wal.entries.length).index < reached.index
  ) {
    world.say(name, "finds an older copy");
    data.damage = "an older copy";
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
function listRosters({ world, machine }: Agent): ClusterRecord["roster"][] {
  const { majority, lastRoster } = world.rules.order;
  const last = lastRoster ? world.volumeOf(machine.member).data?.goodRecord : undefined;
  return majority ? [world.record?.roster ?? [], last?.roster ?? []] : [];
}

const listVoterIds = ({ members }: MemberList): string[] =>
  members.filter((each) => !each.isLearner).map(({ id }) => id);

function ask(agent: Agent, view: RecordReadResult, disk: VolumeContents): LiveEtcdFacts {
  const { world, machine, processState } = agent;
  examineCrashes(agent);
  const local = observeLocally(agent, view, disk);
  const { running, ownList } = local;
  const peerLists = (shouldQueryPeers(local) ? listsOfOthers(world, machine) : []).map((list) =>
    toMemberList(world, list),
  );
  const majorityList = findPeerMajorityList(machine.member.name, peerLists, listRosters(agent));
  const quorum = seesQuorum(local, peerLists);
  processState.quorumLoss.recordRound({ running, quorum }, world.now);
  if (ownList !== undefined) compareOwnKeys(agent, listVoterIds(ownList));
  const list = chooseListToCompare(local, peerLists, majorityList);
  const othersDiffer = list && compareOthers(agent, listVoterIds(list));
  const compared = {
    othersAgree:
      list !== undefined &&
      disk.kind === "data" &&
      othersDiffer === undefined &&
      othersAgree(agent, world.volumeOf(machine.member).data?.wal?.id),
    ...(othersDiffer === undefined ? {} : { othersDiffer }),
  };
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

/**
 * Whether a quorum of the voters runs without this member, and all that run have applied the same.
 */
function othersAgree({ world, machine }: Agent, own: string | undefined): boolean {
  const voters = askOthers(world, machine)?.voters ?? [];
  const found = reachable(world, machine).filter(
    ({ id }) => id !== own && nameOf(id) !== machine.member.name && voters.includes(id),
  );
  const [first] = found;
  return (
    found.length * 2 > voters.length &&
    found.every((each) => each.commit === first?.commit && leaderOf(world, each) !== undefined)
  );
}

const nothing: Pick<RollCallFacts, "reports" | "attestations" | "previous" | "backups"> = {
  reports: [],
  attestations: [],
  previous: [],
  backups: [],
};

function* readRoll(
  agent: Agent,
  view: RecordReadResult,
  live: LiveEtcdFacts,
): Steps<RollCallFacts> {
  const { processState, world } = agent;
  const found = view.kind === "present" ? yield* readBulletin(agent, view.record, live) : nothing;
  const epoch = view.kind === "present" ? view.record.epoch : 0;
  const seen = [epoch, ...found.attestations.map(({ member }) => member)].join(" ");
  if (processState.progress?.seen !== seen) {
    processState.progress = { seen, since: world.now };
  }
  const notRecoverable = processState.notRecoverable.get(epoch);
  return {
    ...found,
    unreadable: [...processState.unreadable],
    ...(notRecoverable === undefined ? {} : { notRecoverable }),
    stalledSeconds: world.now - processState.progress.since,
  };
}

function* readBulletin(
  agent: Agent,
  record: ClusterRecord,
  { quorum }: LiveEtcdFacts,
): Steps<Pick<RollCallFacts, "reports" | "attestations" | "previous" | "backups">> {
  const { world, machine } = agent;
  const { backupsLast } = world.rules.order;
  if (record.phase === "rollCall") {
    const unreadable = [...agent.processState.unreadable];
    const early = backupsLast ? [] : withLog(world, unreadable);
    const attestations = (yield* all(agent, record, (name) =>
      bucketKeys.attestation(
        world.rules.order.epochs ? record.epoch : lastHeard(agent, record, name),
        name,
      ),
    )) as RollCallAttestation[];
    if (attestations.length < record.roster.length) {
      return { ...nothing, attestations };
    }
    yield "lists the backups";
    if (!machine.member.s3) {
      throw new Abandoned("S3 does not answer");
    }
    const reports = record.roster.flatMap(
      ({ name }) =>
        (world.bucket.get(bucketKeys.report(name))?.value as MemberReport | undefined) ?? [],
    );
    const backups = backupsLast ? withLog(world, unreadable) : early;
    return { ...nothing, reports, attestations, backups };
  }
  if (quorum) {
    const own = yield* read(world, machine.member, bucketKeys.report(machine.member.name));
    return { ...nothing, reports: own === undefined ? [] : [own as MemberReport] };
  }
  const reports = (yield* all(agent, record, (name) => bucketKeys.report(name))) as MemberReport[];
  const previous = (yield* all(agent, record, (name) =>
    bucketKeys.attestation(record.epoch - 1, name),
  )) as RollCallAttestation[];
  return { ...nothing, reports, previous };
}

/** The last epoch in which a member attested; only a broken variant asks. */
function lastHeard({ world }: Agent, { epoch }: ClusterRecord, name: string): number {
  for (let each = epoch; each > 0; each -= 1) {
    if (world.bucket.get(bucketKeys.attestation(each, name)) !== undefined) {
      return each;
    }
  }
  return epoch;
}

function* all(
  agent: Agent,
  record: ClusterRecord,
  key: (name: string) => string,
): Steps<unknown[]> {
  const found: unknown[] = [];
  yield `reads what ${record.roster.length} members say`;
  if (!agent.machine.member.s3) {
    throw new Abandoned("S3 does not answer");
  }
  for (const { name } of record.roster) {
    const value = agent.world.bucket.get(key(name))?.value;
    if (value !== undefined) {
      found.push(value);
    }
  }
  return found;
}
