/** Runs the agent's work ahead of a roll call on a simulated machine. */

import type { Machine } from "../../scripts/agent/adapters/machine/desiredState.ts";
import type { AgentAction, AgentFacts } from "../../scripts/agent/decisions/facts.ts";
import { planEarlyWork } from "../../scripts/agent/decisions/recovery/earlySource.ts";
import { isMajorityLost } from "../../scripts/agent/decisions/recovery/quorumLoss.ts";
import {
  discardEarlySource,
  prepareEarlySource,
} from "../../scripts/agent/recovery/earlySource.ts";
import { startProcess } from "./agent.ts";
import { perform } from "./coroutines.ts";
import type { Agent } from "./gather.ts";
import { Violation } from "./ledger.ts";
import { hashOf, upload } from "./simulated/bucket.ts";
import { buildPrefetchedPath } from "./simulated/earlySource.ts";
import type { Steps } from "./store.ts";
import type { Program } from "./world.ts";

export function* advanceEarlyWork(
  agent: Agent,
  facts: AgentFacts,
  action: AgentAction,
): Steps<void> {
  const { world, machine } = agent;
  const work = planEarlyWork(facts, action);
  if (work === "discard" && world.rules.order.discardEarly) {
    yield* perform(agent, undefined, () => discardEarlySource(facts.record));
  }
  if (facts.record.kind !== "present") return;
  const { record } = facts.record;
  const lost = record.roster
    .filter(({ volumeId }) => world.volumes.get(volumeId)?.exists !== true)
    .map(({ name }) => name);
  if (!isMajorityLost(record, lost) && world.scenario.listsNoVolumes !== true) return;
  if (work === "prepare" && machine.earlySource === undefined) {
    machine.earlySource = null;
    startProcess(world, machine, "earlySource");
  }
  if (work === "prefetch" && machine.member.s3) {
    // A file is kept only if it has the hash that its uploader stated.
    for (const sha256 of world.ledger.earlySources) {
      if (world.contents.get(sha256)?.readable === true) {
        machine.files.set(buildPrefetchedPath(sha256), sha256);
      }
    }
  }
}

export function* prepareSourceEarly(agent: Agent): Program {
  const machine = { bucket: { upload, hashOf } } as unknown as Machine;
  try {
    yield* perform(agent, undefined, () => prepareEarlySource(machine, "/early"));
  } catch (error) {
    if (error instanceof Violation || !(error instanceof Error) || error instanceof TypeError) {
      throw error;
    }
    yield error.message;
  }
}
