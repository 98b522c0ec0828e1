/**
 * The agent's processes: the loop that lives as long as the machine, a bootstrap beside it, and a
 * backup.
 */

import { bucketKeys } from "../../components/contract/names/storage.ts";
import { QuorumLossTimer } from "../../scripts/agent/decisions/member/liveFacts.ts";
import { KeyMismatchTracker } from "../../scripts/agent/decisions/member/keyMismatch.ts";
import { RecoveryCache } from "../../scripts/agent/recovery/context.ts";
import { RollCallObserver } from "../../scripts/agent/recovery/observe.ts";
import { act } from "./act.ts";
import { advanceEarlyWork, prepareSourceEarly } from "./earlyWork.ts";
import { Abandoned } from "./etcd.ts";
import { gather, type Agent } from "./gather.ts";
import { journal } from "./logArchive.ts";
import { Violation } from "./ledger.ts";
import { positionAt, writesOf } from "./log.ts";
import { listBackups } from "./simulated/bucket.ts";
import { mayUpload, put, read } from "./store.ts";
import type { Machine, ProcessState, Process, Program, World } from "./world.ts";
import { tryStartFromDisks } from "./diskStart.ts";

/** Rounds after which a bootstrap gives up. */
const bootstrapRounds = 12;

/** Starts a process on a machine. */
export function startProcess(world: World, machine: Machine, kind: Process["kind"]): Process {
  const processState: ProcessState = Object.assign(new RecoveryCache(), {
    quorumLoss: new QuorumLossTimer(world.now),
    mismatch: new KeyMismatchTracker(),
    volumeMissing: undefined,
  });
  const rolls = new RollCallObserver(
    {} as never,
    processState,
    listBackups,
    () => 1000 * world.now,
  );
  const self: { process?: Process } = {};
  const program =
    kind === "backup"
      ? backup(world, machine, self)
      : kind === "journal"
        ? journal(world, machine, self)
        : kind === "earlySource"
          ? prepareSourceEarly({ world, machine, processState, rolls })
          : loop({ world, machine, processState, rolls }, self, kind);
  const process: Process = { kind, program };
  self.process = process;
  machine.processes.push(process);
  return process;
}

/** Lets a process do its next step. */
export function stepProcess(world: World, machine: Machine, process: Process): void {
  const { done, value } = process.program.next();
  if (world.trace !== undefined && value !== undefined && value !== "") {
    world.say(`${machine.member.name} ${machine.instanceId} ${process.kind}`, value);
  }
  if (done === true) {
    world.end(machine, process);
  }
}

function* loop(agent: Agent, self: { process?: Process }, kind: "boot" | "bootstrap"): Program {
  const { world, machine } = agent;
  for (let round = 0; kind === "boot" || round < bootstrapRounds; round += 1) {
    while (world.rules.order.lock && machine.lock !== undefined) {
      yield "";
    }
    machine.lock = self.process;
    try {
      yield* oneRound(agent);
    } catch (error) {
      // After an error from the agent, the next round decides again; a bug in the model is
      // rethrown.
      if (error instanceof Violation || !(error instanceof Error) || error instanceof TypeError) {
        throw error;
      }
      yield error.message;
    } finally {
      if (machine.lock === self.process) {
        machine.lock = undefined;
      }
    }
    yield "";
  }
}

/** The intent is no longer needed once there is a log. */
function dropIntent({ world, machine }: Agent): void {
  const { data } = world.volumeOf(machine.member);
  if (data?.wal !== undefined && machine.etcd !== undefined) {
    delete data.intent;
  }
}

function* oneRound(agent: Agent): Program {
  const { world, machine } = agent;
  dropIntent(agent);
  if (yield* tryStartFromDisks(agent)) return;
  const { facts, etag } = yield* gather(agent);
  const action = world.rules.nextAction(facts);
  yield* advanceEarlyWork(agent, facts, action);
  machine.decision = action;
  if (action.kind === "wait") {
    world.waits.add(action.name);
  }
  if (action.kind === "idle" && facts.live.quorum && facts.record.kind === "present") {
    sayReached(agent);
    world.volumeOf(machine.member).firstUse ??= world.now;
  }
  if (action.kind === "idle" && facts.self.restoreRequest?.isAbandoned === true) {
    delete machine.restoreRequest;
  }
  const isAsked = facts.self.restoreRequest?.isAbandoned === false;
  if (action.kind === "hold" && facts.live.running && facts.live.quorum && !isAsked) {
    throw new Violation(8, `${machine.member.name} has a quorum, and stops for the bucket alone`);
  }
  if (world.trace !== undefined) {
    const more =
      action.kind === "wait"
        ? ` ${action.name}: ${action.needs}`
        : action.kind === "refuse"
          ? ` ${action.reason}`
          : "";
    world.say(`${machine.member.name} ${machine.instanceId}`, `decides: ${action.kind}${more}`);
  }
  if (
    facts.record.kind === "unreachable" &&
    facts.record.etag === undefined &&
    facts.live.running &&
    facts.disk.kind === "data" &&
    facts.live.mismatch === undefined &&
    action.kind !== "idle" &&
    action.kind !== "refuse"
  ) {
    throw new Violation(8, `${machine.member.name} does ${action.kind} because S3 is out of reach`);
  }
  yield* act(agent, { action, facts, etag });
}

/** Reports in the bucket how far the log on the disk has come. */
function sayReached({ world, machine: { member, etcd } }: Agent): void {
  if (etcd === undefined || !member.s3) {
    return;
  }
  const { wal } = etcd;
  const { index } = positionAt(wal, Math.min(wal.commit, wal.synced));
  const before = world.reached.get(member.name);
  if (before?.id !== wal.id || before.index < index) {
    world.reached.set(member.name, { id: wal.id, index });
  }
}

/** A backup: no attestation is made between the check for a quorum and the end of the put. */
function* backup(world: World, machine: Machine, self: { process?: Process }): Program {
  if (machine.upload !== undefined) {
    return;
  }
  machine.upload = self.process;
  try {
    const { member } = machine;
    // Looks up the newest backup.
    yield* read(world, member, bucketKeys.backups(member.name));
    const { etcd } = machine;
    if (etcd?.wal.base === undefined || !mayUpload(world, machine, etcd.generation)) {
      return;
    }
    const writes = writesOf(etcd.wal, etcd.commit);
    const rank = { generation: etcd.generation, ...positionAt(etcd.wal, etcd.commit) };
    yield "takes a backup";
    const sha256 = world.unique("sha");
    const key = `backups/${member.name}/${sha256}`;
    world.contents.set(sha256, { writes, readable: true });
    yield* put(world, member, key, { key, sha256, rank }, "absent");
    yield "";
  } catch (error) {
    if (!(error instanceof Abandoned)) {
      throw error;
    }
  } finally {
    if (machine.upload === self.process) {
      machine.upload = undefined;
    }
  }
}
