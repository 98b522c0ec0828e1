/** Faulty versions of the agent's effects, for the broken variants. */

import { buildPeerUrl, type MemberListEntry } from "../../scripts/agent/cluster/memberList.ts";
import type { ClusterRecord } from "../../scripts/agent/cluster/record.ts";
import { getDecision, acting, done } from "./coroutines.ts";
import { Abandoned } from "./etcd.ts";
import { askOthers } from "./gather.ts";
import { Violation } from "./ledger.ts";
import type { Rules } from "./rules.ts";
import { volume } from "./simulated/disk.ts";
import { membersOf } from "./simulated/etcd.ts";
import type { Machine } from "./world.ts";

type Effects = Rules["effects"];

function decidedOn(): ClusterRecord {
  const { record } = getDecision().facts;
  if (record.kind !== "present") {
    throw new Abandoned("there is no record");
  }
  return record.record;
}

const late = new WeakMap<Machine, () => Promise<unknown>>();

const joinLater: Effects[string] = (effect) => {
  late.set(acting().machine, effect);
  return done(decidedOn());
};

/** Names go into `joined` after etcd's start. */
export const joinedLast: Effects = {
  "formFirst:join": joinLater,
  "restore:join": joinLater,
  "rejoin:join": joinLater,
  "start:etcd": async (effect) => {
    await effect();
    const { machine } = acting();
    await late.get(machine)?.();
    late.delete(machine);
  },
};

/** A member without data takes up its old place in etcd's list. */
export const sameId: Effects = {
  "rejoin:learner": () => {
    const { world, machine } = acting();
    const list = askOthers(world, machine);
    if (list === undefined) {
      throw new Abandoned("no member answers");
    }
    return done(membersOf(world, list));
  },
};

/** etcd gets the roster instead of its own member list. */
export const amongRoster: Effects = {
  "rejoin:learner": async (effect) => {
    await effect();
    return decidedOn().roster.map(({ name, address }): MemberListEntry => {
      return { id: name, name, peerUrls: [buildPeerUrl(address)], isLearner: false };
    });
  },
};

/** Deletes data that should be kept. */
export const deletedData: Effects = {
  "setAside:rename": () => {
    const there = volume();
    if (there.data?.wal !== undefined) {
      throw new Violation(4, "data is deleted");
    }
    there.data = undefined;
    return done(undefined);
  },
};
