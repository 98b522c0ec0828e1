/** Which events a member tells, and how many. */

import {
  eventLimits,
  type ClusterEvent,
  type eventKinds,
} from "../../../components/contract/events.ts";
import type { Action } from "./facts.ts";

/** An event without its time. */
export type Told = readonly [kind: (typeof eventKinds)[number], text: string];

/** The event of an action that was carried out; undefined if it is not worth one. */
export function eventOf(action: Action, volumeId: string): Told | undefined {
  switch (action.kind) {
    case "createVolume":
      return ["volume", `${volumeId} is lost; created another volume`];
    case "formFirst":
      return ["restore", `started generation ${action.record.generation}, which is empty`];
    case "restore":
      return ["restore", `restored the source of generation ${action.record.generation}`];
    case "rejoin":
      return ["volume", "has no data, and joins again as a learner"];
    case "setAside":
      return ["volume", `set its data of generation ${action.generation} aside`];
    case "report":
      return ["rollCall", `reported to the other members: ${action.holds}`];
    case "callRoll":
      return ["rollCall", `called the roll of epoch ${action.record.epoch + 1}`];
    case "attest":
      return ["rollCall", `stopped etcd and attested its data, in epoch ${action.record.epoch}`];
    case "closeRoll":
      return ["rollCall", `closed the roll call of epoch ${action.record.epoch}`];
    case "propose":
      return [
        "restore",
        `proposed the source of generation ${action.record.generation + 1}: ${action.source.kind}`,
      ];
    case "correctRecord":
      return ["alarm", "corrected the cluster record"];
    default:
      return undefined;
  }
}

/** The events of one object. Of too many, the first and the last stay, and one counts the others. */
export function fitted(events: readonly ClusterEvent[]): readonly ClusterEvent[] {
  const half = eventLimits.perObject / 2;
  const dropped = events.slice(half, -half);
  const [first] = dropped;
  if (first === undefined) return events;
  const text = `${dropped.length} events were left out, because there were too many`;
  return [
    ...events.slice(0, half),
    { at: first.at, kind: "dropped", text },
    ...events.slice(-half),
  ];
}

/** Objects that may be written at once, and the milliseconds in which one more is earned. */
const rate = { burst: 30, everyMs: 60_000 } as const;

/** When all earlier uploads are paid off, after one more at `now`; undefined if that one has to wait. */
export function paidOffAt(before: number, now: number): number | undefined {
  const after = Math.max(before, now) + rate.everyMs;
  return after - now > rate.burst * rate.everyMs ? undefined : after;
}
