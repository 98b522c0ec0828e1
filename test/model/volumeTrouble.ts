/** Volumes that EC2 denies although they exist, volumes that hang, and launches that fail. */

import type { VolumeLossEvidence } from "../../scripts/agent/cluster/volumeLoss.ts";
import type { VolumeContents } from "../../scripts/agent/cluster/volumeMarker.ts";
import { quorumSize } from "../../scripts/agent/cluster/record.ts";
import type { VolumeHangAction } from "../../scripts/agent/decisions/member/hangingVolume.ts";
import { inspect, type Volume } from "./disk.ts";
import { Abandoned, leaderOf } from "./etcd.ts";
import { Violation } from "./ledger.ts";
import { writesOf } from "./log.ts";
import { isLearner } from "./requests.ts";
import type { Machine, Member, ProcessState, World } from "./world.ts";

/**
 * Seconds for which EC2 may deny: any volume; any volume twice, with errors in between; any volume,
 * though `AttachVolume` knows it; a new volume; all volumes at once.
 */
const wrongFor = { one: 25, twice: 70, described: 120, young: 300, all: 550 } as const;

/** The seconds of a denial of the kind `twice` in which the API fails instead. */
const errors = { from: 5, to: 45 } as const;

/** EC2 denies a volume. */
export interface Denial {
  readonly kind: keyof typeof wrongFor;
  since?: number;
}

/** What a machine's watcher knows of a volume that hangs. */
export interface Hang {
  readonly since: number;
  servingSince?: number | undefined;
  action: VolumeHangAction;
}

/** Seconds after which a volume that EC2 does not know is gone. */
const volumeLossSeconds = 600;

/**
 * EC2 will deny a member's volume to its next machine. Once per volume: two denials in a row are
 * one long one.
 */
export function deny(world: World, member: Member): void {
  const volume = world.volumeOf(member);
  if (volume.denial !== undefined) return;
  volume.denial = { kind: world.random.pick(Object.keys(wrongFor) as Denial["kind"][]) ?? "one" };
  world.say(member.name, `EC2 denies ${volume.id}: ${volume.denial.kind}`);
  if (member.machine !== undefined) world.destroy(member.machine);
}

function othersServe(world: World, member: Member): boolean {
  const serving = world
    .running()
    .filter(({ name }) => name !== member.name && world.answering(member, name) !== undefined)
    .filter((other) => !isLearner(other) && leaderOf(world, other) !== undefined);
  return serving.length >= quorumSize(world.record?.roster.length ?? world.members.size);
}

/** What EC2 says against a machine's volume; undefined if it can be used. */
function findEvidence(
  world: World,
  { member, instanceId }: Machine,
): VolumeLossEvidence | undefined {
  const volume = world.volumeOf(member);
  const { denial, firstUse, abandonedOn = instanceId } = volume;
  if (abandonedOn !== instanceId) Object.assign(volume, { exists: false, loss: "abandoned" });
  const unknown = (knowsOthers: boolean): VolumeLossEvidence => ({
    kind: "unknown",
    usedSeconds: firstUse === undefined ? undefined : world.now - firstUse,
    knowsOthers,
    othersServe: world.scenario.byEvidence === true && othersServe(world, member),
  });
  if (!volume.exists) return volume.loss === undefined ? unknown(true) : { kind: volume.loss };
  if (denial === undefined) return undefined;
  denial.since ??= denial.kind === "young" ? (firstUse ?? world.now) : world.now;
  const isDenied = world.now - denial.since < wrongFor[denial.kind];
  return isDenied ? unknown(denial.kind !== "all") : undefined;
}

/** What an agent finds when it looks for its volume. */
export function findVolume(
  world: World,
  machine: Machine,
  processState: ProcessState,
): VolumeContents {
  const { member } = machine;
  const { rules } = world;
  const volume = world.volumeOf(member);
  if (isBarred(world, machine)) return { kind: "notAttachable", reason: "it is being abandoned" };
  const evidence = findEvidence(world, machine);
  if (evidence === undefined) {
    processState.volumeMissing = undefined;
    if (hangs(volume, machine)) throw new Abandoned("the volume hangs");
    return member.attachable
      ? inspect(volume)
      : { kind: "notAttachable", reason: "it is still attached elsewhere" };
  }
  processState.volumeMissing ??= world.now;
  const { kind, since = 0 } = volume.denial ?? {};
  if (kind === "twice" && world.now >= since + errors.from && rules.order.errorRestartsCount) {
    processState.volumeMissing = Math.max(processState.volumeMissing, since + errors.to);
  }
  const isSoon = world.scenario.byEvidence === true;
  const recovery = { volumeLossSeconds, byEvidence: { quorum: isSoon, volume: isSoon } };
  if (world.now - processState.volumeMissing < rules.lossSeconds(evidence, recovery)) {
    return { kind: "notAttachable", reason: "EC2 does not know it" };
  }
  if (volume.exists && kind === "described" && rules.needsConfirmation(evidence)) {
    volume.denial = { kind, since: -Infinity };
    return { kind: "notAttachable", reason: "AttachVolume knows it" };
  }
  // Otherwise, creating a replacement for a volume that exists is a violation.
  if (volume.exists && othersServe(world, member)) {
    checkNothingIsLost(world, volume);
    volume.exists = false;
  }
  return { kind: "gone" };
}

/** A member's volume begins to hang, on its machine or on every one; or it answers again. */
export function hang(world: World, member: Member): void {
  const { machine } = member;
  const { random } = world;
  const volume = world.volumeOf(member);
  if (volume.hangsOn !== undefined) {
    if (random.chance(0.3)) delete volume.hangsOn;
  } else if (machine !== undefined) {
    volume.hangsOn = random.chance(0.7) ? "everywhere" : machine.instanceId;
    if (random.chance(0.2)) volume.hung ??= { on: "a machine of last year", at: -3e7 };
    if (random.chance(0.1)) world.launchesFailUntil = world.now + 3600;
    world.say(member.name, `${volume.id} hangs on ${volume.hangsOn}`);
    world.kill(machine);
  }
}

/** Whether the volume does not answer this machine. */
export function hangs({ hangsOn, exists }: Volume, { instanceId }: Machine): boolean {
  return exists && (hangsOn === "everywhere" || hangsOn === instanceId);
}

/** Whether etcd must not start on this machine, because its volume is being abandoned. */
export function isBarred({ rules }: World, { abandoning }: Machine): boolean {
  return abandoning !== undefined && rules.order.barAbandoned;
}

/** A call to EC2, which may fail before or after it takes effect. Returns whether it succeeds. */
function callEc2({ chaos, random }: World, effect: () => void): boolean {
  const fails = chaos && random.chance(0.5);
  if (!fails || random.chance(0.5)) effect();
  return !fails;
}

function terminate(world: World, machine: Machine): void {
  callEc2(world, () => {
    world.destroy(machine);
  });
}

/** One look of the agent's watcher. Anything may happen before the next one. */
export function watchVolume(world: World, machine: Machine): void {
  const { member, instanceId } = machine;
  const volume = world.volumeOf(member);
  if (volume.abandonedOn !== undefined && machine.etcd !== undefined) {
    throw new Violation(3, `etcd runs on ${volume.id}, which is abandoned`);
  }
  if (finishAbandoning(world, machine)) return;
  if (!hangs(volume, machine)) {
    delete machine.hang;
    return;
  }
  const hang = (machine.hang ??= { since: world.now, action: "wait" });
  const isServing = member.s3 && othersServe(world, member);
  hang.servingSince = isServing ? (hang.servingSince ?? world.now) : undefined;
  const { hung } = volume;
  const facts = {
    seconds: world.now - hang.since,
    servingSeconds: hang.servingSince === undefined ? undefined : world.now - hang.servingSince,
    hungSecondsAgo: hung === undefined || hung.on === instanceId ? Infinity : world.now - hung.at,
    abandonedSecondsAgo: world.now - (member.abandonedAt ?? -Infinity),
    hasStarted: machine.settings !== undefined,
    isAttachedHere: true,
  };
  hang.action = world.rules.hangAction(facts);
  if (hang.action !== "abandon" && hang.action !== "replaceMachine") return;
  world.say(member.name, `${volume.id} hangs: ${hang.action}`);
  if (facts.abandonedSecondsAgo < 3600) {
    throw new Violation(7, `${member.name} keeps spending machines and volumes`);
  }
  if (hang.action === "abandon") {
    if (facts.hungSecondsAgo > 3600 || facts.seconds < 30) {
      throw new Violation(7, `${volume.id} is abandoned before a second machine has tried it`);
    }
    abandon(world, machine, volume);
    return;
  }
  if (facts.seconds < 120 || (facts.servingSeconds ?? Infinity) < 30) {
    throw new Violation(7, `${member.name} loses its machine for a short stall`);
  }
  const tag = (): void => {
    volume.hung = { on: instanceId, at: world.now };
  };
  if (callEc2(world, tag)) terminate(world, machine);
}

function abandon(world: World, machine: Machine, volume: Volume): void {
  const wasTagged = callEc2(world, () => {
    checkNothingIsLost(world, volume);
    volume.abandonedOn = machine.instanceId;
    machine.member.abandonedAt = world.now;
    world.ledger.abandoned += 1;
  });
  // The worst moment for a stall to end.
  if (world.chaos && world.random.chance(0.5)) delete volume.hangsOn;
  machine.abandoning = { wasTagged, requestedAt: world.now };
}

/** Returns whether the volume is abandoned. */
function finishAbandoning(world: World, machine: Machine): boolean {
  if (machine.abandoning === undefined) return false;
  const { wasTagged, requestedAt } = machine.abandoning;
  const isAbandoned = world.volumeOf(machine.member).abandonedOn !== undefined;
  const requestSecondsAgo = world.now - requestedAt;
  const facts = { wasTagged, isAbandoned, isAttachedHere: true, requestSecondsAgo };
  const next = world.rules.resumeAbandon(facts);
  if (next === "terminate") terminate(world, machine);
  if (next === "done") delete machine.abandoning;
  return isAbandoned;
}

function checkNothingIsLost(world: World, volume: Volume): void {
  world.ledger.disksWereLost = true;
  const held = ({ data }: Volume): ReadonlySet<number> =>
    data?.wal === undefined ? new Set() : writesOf(data.wal, data.wal.entries.length);
  const others = [...world.volumes.values()]
    .filter((each) => each !== volume && each.exists && each.abandonedOn === undefined)
    .map(held);
  for (const write of held(volume)) {
    if (world.ledger.promised.has(write) && !others.some((writes) => writes.has(write))) {
      throw new Violation(6, `${volume.id} is given up, and write ${write} is on no other volume`);
    }
  }
}

/** AWS repairs the volumes about which an operator was asked. */
export function mendHangs(world: World): void {
  for (const member of world.members.values()) {
    const action = member.machine?.hang?.action;
    if (action === "waitForOperator" || action === "backOff") delete world.volumeOf(member).hangsOn;
  }
}
