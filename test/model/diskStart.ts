/** Runs the agent's own start from the disks on a simulated machine. */

import { unreadRecord } from "../../scripts/agent/cluster/record.ts";
import type { AgentFacts } from "../../scripts/agent/decisions/facts.ts";
import { startFromDisks } from "../../scripts/agent/member/startFromDisks.ts";
import { unreadRollCall } from "../../scripts/agent/recovery/observe.ts";
import { buildActionContext } from "./act.ts";
import { done, perform } from "./coroutines.ts";
import { inspect } from "./disk.ts";
import { ask, describeSelf, noteOlderCopy, type Agent, type Decision } from "./gather.ts";
import { volume } from "./simulated/disk.ts";
import type { Steps } from "./store.ts";
import { findVolume } from "./volumeTrouble.ts";

/** Returns whether etcd was started. */
export function* tryStartFromDisks(agent: Agent): Steps<boolean> {
  const { world, machine, processState } = agent;
  const hasServed = machine.service === "stopped" && machine.settings !== undefined;
  if (!hasServed || processState.mismatch.hasMismatch) return false;
  const disk = findVolume(world, machine, processState);
  if (disk.kind !== "data" || disk.damage !== undefined) return false;
  const live = ask(agent, unreadRecord, disk);
  const facts = {
    self: describeSelf(agent),
    disk,
    record: unreadRecord,
    live,
    roll: unreadRollCall,
  };
  const decision: Decision = { action: { kind: "idle" }, facts, etag: undefined };
  const decide = (known: AgentFacts) =>
    Object.assign(decision, { facts: known, action: world.rules.nextAction(known) }).action;
  const inspectData = () => {
    if (machine.member.s3) noteOlderCopy(agent);
    return done(inspect(volume()));
  };
  const context = { ...buildActionContext(agent, facts), inspectData };
  const hasStarted = yield* perform(agent, decision, () => startFromDisks(context, decide));
  if (hasStarted) machine.decision = decision.action;
  return hasStarted;
}
