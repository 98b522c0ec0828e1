/** Carries out the agent's actions in the simulation. */

import type { ActionContext } from "../../scripts/agent/recovery/context.ts";
import { runAction } from "../../scripts/agent/member/runAction.ts";
import { perform } from "./coroutines.ts";
import type { Agent, Decision } from "./gather.ts";
import { positionAt } from "./log.ts";
import { download, hashOf, head, probe, upload } from "./simulated/bucket.ts";
import { Violation } from "./ledger.ts";
import { readMembers } from "./requests.ts";
import type { Steps } from "./store.ts";
import { judgeKeysAction } from "./wrongKeys.ts";

/**
 * No member sets data aside because of what a hostile one claims: not while its own etcd has a
 * quorum, nor as removed when it was not.
 */
function mayGiveUp({ world, machine: { member, etcd } }: Agent, because: string): void {
  const { wal, damage } = world.volumeOf(member).data ?? {};
  if (wal === undefined || damage !== undefined) {
    return;
  }
  const wasRemoved = world
    .group(wal.clusterId)
    .committed.some(({ kind, id }) => kind === "remove" && id === wal.id);
  const hasQuorum = etcd !== undefined && readMembers(world, etcd) !== undefined;
  if (!wasRemoved && (hasQuorum || because.includes("removed"))) {
    throw new Violation(4, `${member.name} gives up its data: ${because}`);
  }
}

/**
 * Does what was decided: the agent's own functions, on a simulated machine. They may be preempted,
 * or die, before every effect.
 */
export function* act(agent: Agent, decision: Decision): Steps<void> {
  const { facts, action } = decision;
  const { machine } = agent;
  if (action.kind === "correctRecord" && agent.world.hostile === undefined) {
    throw new Violation(9, `${machine.member.name} takes back a change: ${action.because}`);
  }
  judgeKeysAction(agent, action);
  if (action.kind === "setAside") {
    mayGiveUp(agent, action.because);
  }
  const context = buildActionContext(agent, facts);
  yield* perform(agent, decision, () => runAction(action, context));
}

export function buildActionContext(
  { machine, processState }: Agent,
  facts: Decision["facts"],
): ActionContext {
  const { etcd } = machine;
  const { name: member, address } = machine.member;
  return {
    facts,
    processState,
    machine: { bucket: { download, upload, head, hashOf, probe } },
    desired: {
      config: {
        member,
        address,
        access: { enabled: false },
        recovery: {},
        backup: {},
        etcd: { environment: {} },
        artifacts: { etcd: { version: "3.7.3" } },
      },
    },
    status: etcd && {
      id: etcd.id,
      raftIndex: BigInt(positionAt(etcd.wal, etcd.commit).index),
    },
  } as unknown as ActionContext;
}
