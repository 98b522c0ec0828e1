/** Tests when an etcd that does not answer is restarted. */

import {
  shouldRestartEtcd,
  type FrozenEtcdFacts,
} from "../../../../../scripts/agent/decisions/member/frozenEtcd.ts";

/** Timeouts of a process that uses this many ticks, and reads this many pages, between two. */
const timeouts = (ticks: number, pages = 0, count = 7) =>
  Array.from({ length: count }, (_, at) => ({
    pid: 7,
    cpuTicks: 500 + at * ticks,
    majorFaults: 20 + at * pages,
  }));

const deadlocked: FrozenEtcdFacts = {
  timeouts: timeouts(10),
  isReady: true,
  isDefragmenting: false,
  serving: 2,
  voters: 3,
};
const stopped = { timeouts: timeouts(0) };

it.each<[string, Partial<FrozenEtcdFacts>]>([
  ["is deadlocked", {}],
  ["is deadlocked while no member serves", { serving: 0 }],
  ["is the only member", { serving: 0, voters: 1 }],
  ["is stopped", { ...stopped, serving: 1 }],
  ["was stopped while it started", { ...stopped, isReady: false }],
  ["was stopped while it defragmented", { ...stopped, isDefragmenting: true }],
])("restarts an etcd that %s", (_, facts) => {
  expect(shouldRestartEtcd({ ...deadlocked, ...facts })).toBe(true);
});

it.each<[string, Partial<FrozenEtcdFacts>]>([
  ["has timed out only six times", { timeouts: timeouts(0, 0, 6) }],
  ["has just been restarted", { timeouts: timeouts(0).map((each, pid) => ({ ...each, pid })) }],
  ["defragments", { isDefragmenting: true }],
  ["is starting", { isReady: false }],
  ["loads from a slow disk", { timeouts: timeouts(0, 1) }],
  ["loads a snapshot, or is overloaded", { timeouts: timeouts(101) }],
  ["gives the only serving member its quorum", { serving: 1 }],
])("leaves an etcd alone that %s", (_, facts) => {
  expect(shouldRestartEtcd({ ...deadlocked, ...facts })).toBe(false);
});
