/** How many events a member may put into the bucket. */

import { eventLimits, type ClusterEvent } from "../../../components/contract/events.ts";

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
