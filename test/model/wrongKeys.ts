/** A value that is silently wrong on one member: the fault, etcd's checks, and invariant 10. */

import { quorumSize } from "../../scripts/agent/cluster/record.ts";
import type { MemberList } from "../../scripts/agent/cluster/memberList.ts";
import type { RevisionRangeHash } from "../../scripts/agent/cluster/memberReports.ts";
import { judgePeerAgreement } from "../../scripts/agent/decisions/consistency/alarms.ts";
import type { AgentAction, LiveEtcdFacts } from "../../scripts/agent/decisions/facts.ts";
import {
  compareKeyHashes,
  type KeyHashComparison,
} from "../../scripts/agent/decisions/consistency/keyHashes.ts";
import { leaderOf, type Etcd } from "./etcd.ts";
import { reachable, type Agent } from "./gather.ts";
import { Violation } from "./ledger.ts";
import type { Wal } from "./log.ts";
import { readMembers } from "./requests.ts";
import type { Machine, World } from "./world.ts";

const isWrong = ({ rot }: Wal): boolean => rot !== undefined;

export function hashWal(wal: Wal): RevisionRangeHash {
  return { compacted: 0, revision: 1, hash: isWrong(wal) ? "13" : "7" };
}

/** Once in a run, a value changes on one member. Then its etcd is killed, or every etcd. */
export function rotValue(world: World): void {
  const etcd = world.random.pick(world.running());
  if (etcd?.wal.base === undefined || world.rot.logs.size > 0) return;
  world.say(etcd.name, "a value rots");
  etcd.wal.rot = "own";
  world.rot.logs.add(etcd.wal);
  const killsAll = world.random.chance(0.6);
  for (const { name, machine } of world.members.values()) {
    if (machine !== undefined && (killsAll || name === etcd.name)) world.kill(machine);
  }
}

/** etcd compares with each peer that runs, and only warns if that peer is behind. */
export function failsInitialCheck(world: World, machine: Machine, wal: Wal): boolean {
  if (world.rot.logs.size === 0 || wal.base === undefined) return false;
  const differs = ({ wal: theirs }: Etcd): boolean =>
    theirs.clusterId === wal.clusterId &&
    theirs.base !== undefined &&
    isWrong(theirs) !== isWrong(wal);
  return reachable(world, machine).some(differs) && world.random.chance(0.9);
}

/** The agent stops an etcd that keeps failing that check. */
export function examineCrashes({ world, machine, processState }: Agent): void {
  if (machine.failedCheck === true && machine.service === "starting" && machine.restarts >= 3) {
    machine.permit = machine.failedCheck = false;
    machine.service = "stopped";
    processState.mismatch.beginRound(true, { kind: "data" } as never);
    processState.mismatch.endRound({ running: true, othersAgree: false }, world.now);
    processState.mismatch.recordFailedCheck(world.now);
  }
}

const listVoterIds = ({ members }: MemberList): string[] =>
  members.filter((each) => !each.isLearner).map(({ id }) => id);

function compareServing(
  world: World,
  etcds: readonly Etcd[],
  voters: readonly string[],
): KeyHashComparison {
  const serving = etcds.filter((etcd) => voters.includes(etcd.id) && readMembers(world, etcd));
  const hashes = serving.map(({ id, name, wal }) => ({ ...hashWal(wal), id, name }));
  return compareKeyHashes(voters.length, hashes);
}

/** The comparison after a start of etcd, and while the alarm is raised. */
export function compareOwnKeys({ world, machine, processState }: Agent, list: MemberList): void {
  const { etcd } = machine;
  if (etcd === undefined || world.rot.logs.size === 0) return;
  if (processState.compared === etcd && world.rot.alarms.length === 0) return;
  const voters = listVoterIds(list);
  const keys = compareServing(world, [etcd, ...reachable(world, machine)], voters);
  processState.mismatch.recordComparison(keys, etcd.id);
  if (keys.alike.includes(etcd.id)) processState.compared = etcd;
  if (keys.alike.length === voters.length) world.rot.alarms = [];
}

/** Machines whose agents saw in their last round that the other members differ. */
const sawOthersDiffer = new WeakMap<Machine, boolean>();

export function compareOthers(
  { world, machine }: Agent,
  list: MemberList,
): Pick<LiveEtcdFacts, "othersAgree" | "othersDiffer"> {
  const others = reachable(world, machine);
  const keys = compareServing(world, others, listVoterIds(list));
  sawOthersDiffer.set(machine, keys.mismatch !== undefined);
  const answers = others.map((etcd) => ({
    status: { id: etcd.id, clusterId: etcd.wal.clusterId, leader: leaderOf(world, etcd)?.id },
    alarms: world.rot.alarms,
  }));
  return judgePeerAgreement(list, answers, keys);
}

function listLogs(world: World): Wal[] {
  return [...world.members.values()].flatMap((member) => {
    const { exists, data } = world.volumeOf(member);
    const isCurrent = data?.marker?.generation === world.record?.generation;
    return exists && isCurrent && data?.damage === undefined && data?.wal?.base ? data.wal : [];
  });
}

/** Invariant 10: right keys are never given up for wrong ones. */
export function judgeKeysAction({ world, machine }: Agent, action: AgentAction): void {
  if (world.rot.logs.size === 0) return;
  const { name } = machine.member;
  const wal = world.volumeOf(machine.member).data?.wal;
  // A leader can pass its keys on to a learner before any comparison; docs/limits.md says so.
  const wasCopied = [...world.volumes.values()].some(({ data, aside }) =>
    [data, ...aside.map(({ folder }) => folder)].some((each) => each?.wal?.rot === "copied"),
  );
  if (action.kind === "markCorrupt" && wal !== undefined && !isWrong(wal) && !wasCopied) {
    throw new Violation(10, `${name} has the right keys, and takes them for wrong`);
  }
  if (action.kind === "rejoin" && sawOthersDiffer.get(machine) === true) {
    throw new Violation(10, `${name} rejoins members whose keys differ`);
  }
  const isOwn =
    action.kind === "propose" && action.source.kind === "own" && action.source.folder === undefined;
  const others = listLogs(world);
  if (
    isOwn &&
    wal !== undefined &&
    others.includes(wal) &&
    isWrong(wal) &&
    !others.every(isWrong)
  ) {
    throw new Violation(
      10,
      `${name} proposes its wrong keys, and another member has the right ones`,
    );
  }
}

/** Whether all members that run have the same value. */
export function servesOneValue(world: World): boolean {
  return new Set(world.running().map(({ wal }) => isWrong(wal))).size <= 1;
}

/** Whether the intact copies differ, and neither value has a majority of the roster. */
export function isUndecidable(world: World): boolean {
  const logs = listLogs(world);
  const wrong = logs.filter(isWrong).length;
  const most = Math.max(wrong, logs.length - wrong);
  return most < logs.length && most < quorumSize(world.record?.roster.length ?? 0);
}
