/** Volumes that EC2 denies although they exist, and volumes that hang. */

import type { LossEvidence } from "../../scripts/agent/cluster/volumeLoss.ts";
import type { Volume } from "./disk.ts";
import { Violation } from "./ledger.ts";
import { writesOf } from "./log.ts";
import { readMembers } from "./requests.ts";
import type { Machine, Member, World } from "./world.ts";

/** Seconds for which EC2 may be wrong: about any volume, about a new one, and about all at once. */
const wrongFor = { one: 25, young: 300, all: 550 } as const;

/** EC2 will deny a member's volume to its next machine. Once per volume: two denials in a row are one long one. */
export function deny(world: World, member: Member): void {
  const volume = world.volumeOf(member);
  if (volume.denial !== undefined) return;
  volume.denial = { kind: world.random.pick(["one", "young", "all"] as const) ?? "one" };
  world.say(member.name, `EC2 denies ${volume.id}: ${volume.denial.kind}`);
  if (member.machine !== undefined) world.destroy(member.machine);
}

/** What EC2 says against a volume; undefined if it can be used. */
export function evidenceOf(world: World, volume: Volume): LossEvidence | undefined {
  const { denial, firstUse } = volume;
  const usedSeconds = firstUse === undefined ? undefined : world.now - firstUse;
  if (!volume.exists) {
    const kind = volume.loss;
    return kind === undefined ? { kind: "unknown", usedSeconds, knowsOthers: true } : { kind };
  }
  if (denial === undefined) return undefined;
  denial.since ??= denial.kind === "young" ? (firstUse ?? world.now) : world.now;
  return world.now - denial.since < wrongFor[denial.kind]
    ? { kind: "unknown", usedSeconds, knowsOthers: denial.kind !== "all" }
    : undefined;
}

/** A member's volume begins to hang, on its machine or on every one; or it answers again. */
export function hang(world: World, member: Member): void {
  const { machine } = member;
  const volume = world.volumeOf(member);
  if (volume.hangsOn !== undefined) {
    if (world.random.chance(0.3)) delete volume.hangsOn;
  } else if (machine !== undefined) {
    volume.hangsOn = world.random.chance(0.7) ? "everywhere" : machine.instanceId;
    world.say(member.name, `${volume.id} hangs on ${volume.hangsOn}`);
    world.kill(machine);
  }
}

/** Whether the volume does not answer this machine. */
export function hangs({ hangsOn, exists }: Volume, { instanceId }: Machine): boolean {
  return exists && (hangsOn === "everywhere" || hangsOn === instanceId);
}

/** One look of the agent's watcher. */
export function watchVolume(world: World, machine: Machine): void {
  const { member, instanceId } = machine;
  const volume = world.volumeOf(member);
  if (!hangs(volume, machine)) {
    delete machine.hang;
    return;
  }
  machine.hang ??= { since: world.now, action: "wait" };
  const serving = world
    .running()
    .filter(({ name }) => world.answering(member, name) !== undefined)
    .filter((other) => readMembers(world, other) !== undefined);
  const action = world.rules.hangAction({
    seconds: world.now - machine.hang.since,
    hungBefore: machine.settings === undefined && (volume.hungOn ?? instanceId) !== instanceId,
    serving: serving.length,
    rosterSize: world.record?.roster.length ?? world.members.size,
  });
  machine.hang.action = action;
  if (action === "wait" || action === "waitForOperator") return;
  world.say(member.name, `${volume.id} hangs: ${action}`);
  if (action === "abandon") abandon(world, volume, world.now - machine.hang.since);
  else if (world.now - machine.hang.since < 120) {
    throw new Violation(7, `${member.name} loses its machine for a short stall`);
  }
  volume.hungOn = instanceId;
  world.destroy(machine);
}

function abandon(world: World, volume: Volume, seconds: number): void {
  if (volume.hungOn === undefined || seconds < 30) {
    throw new Violation(7, `${volume.id} is given up before a second machine has tried it`);
  }
  volume.exists = false;
  volume.loss = "abandoned";
  world.ledger.disksWereLost = true;
  world.ledger.abandoned += 1;
  const held = ({ data }: Volume): ReadonlySet<number> =>
    data?.wal === undefined ? new Set() : writesOf(data.wal, data.wal.entries.length);
  const others = [...world.volumes.values()].filter(({ exists }) => exists).map(held);
  for (const write of held(volume)) {
    const copies = others.filter((writes) => writes.has(write)).length;
    if (world.ledger.promised.has(write) && copies === 0) {
      throw new Violation(6, `${volume.id} is given up, and write ${write} is on no other volume`);
    }
  }
}

/** AWS mends the volumes about which an operator was asked. */
export function mendHangs(world: World): void {
  for (const member of world.members.values()) {
    if (member.machine?.hang?.action === "waitForOperator") delete world.volumeOf(member).hangsOn;
  }
}
