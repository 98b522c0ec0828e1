/** Turns the changes of leader that one member has seen into events. */

import { z } from "zod";

import type { ClusterEvent } from "../../../components/contract/stored/events.ts";

/** The moment from which a member had a leader, or none. Ids are hexadecimal. */
export interface LeaderChange {
  /** Unix time in milliseconds, with a fraction: a loss and an election may share a millisecond. */
  readonly at: number;
  readonly self: string;
  readonly term: number;
  readonly leader: string | undefined;
  /** Set if the time is that of a poll, not of a line in etcd's log. */
  readonly isPolled?: true;
}

export const leadershipHistorySchema = z.object({
  /** The time of the last change that was examined. */
  at: z.number(),
  /** The last leader that this member had. */
  last: z
    .object({ name: z.string(), id: z.string(), generation: z.int(), term: z.int() })
    .optional(),
  /** Set while the member is without that leader, and has no other. */
  loss: z
    .object({ at: z.number(), what: z.string(), isPolled: z.boolean(), isTold: z.boolean() })
    .optional(),
});

export type LeadershipHistory = z.infer<typeof leadershipHistorySchema>;

interface LeadershipUpdate {
  readonly history: LeadershipHistory;
  readonly events: readonly ClusterEvent[];
}

/** Raft's lines have no fields of their own. Their text is the same in etcd 3.5 to 3.7. */
export const raftLinePrefix = "raft.node: ";
const raftLinePattern =
  /^raft\.node: (\w+) (?:lost leader \w+|(?:elected leader|changed leader from \w+ to) (\w+)) at term (\d+)$/;
const raftLineSchema = z.object({
  logger: z.literal("raft"),
  ts: z.iso.datetime({ offset: true }),
  msg: z.string(),
});

/** Returns nothing for any other line, such as one that quotes a client's key. */
export function parseLeaderChange(line: string): LeaderChange[] {
  let json: unknown;
  try {
    json = JSON.parse(line);
  } catch {
    return [];
  }
  const { ts = "", msg = "" } = raftLineSchema.safeParse(json).data ?? {};
  const [, self, leader, term] = raftLinePattern.exec(msg) ?? [];
  if (self === undefined) return [];
  const belowMs = Number(`0.${/\.\d{3}(\d+)/.exec(ts)?.[1] ?? 0}`);
  return [{ at: Date.parse(ts) + belowMs, self, leader, term: Number(term) }];
}

/** A shorter time without a leader is only mentioned in the event of the election that ends it. */
const ownEventAfterMs = 1000;

const describeTiming = (isPolled: boolean): string => (isPolled ? " (dated when noticed)" : "");

/** Tells of a loss of the leader that has lasted until `until`, once. */
export function tellLastingLoss(history: LeadershipHistory, until: number): LeadershipUpdate {
  const { last, loss } = history;
  if (!last || !loss || loss.isTold || until - loss.at < ownEventAfterMs)
    return { history, events: [] };
  const event: ClusterEvent = {
    at: Math.floor(loss.at),
    kind: "election",
    text: loss.what + describeTiming(loss.isPolled),
    leadership: { generation: last.generation, term: last.term, role: "lost" },
  };
  return { history: { ...history, loss: { ...loss, isTold: true } }, events: [event] };
}

/**
 * Ignores a change that is not newer than the history, or that repeats it. So a line may be read
 * twice, and a poll counts only if the log has nothing on it.
 *
 * @param names the members' names by their ids
 */
export function addLeaderChange(
  before: LeadershipHistory,
  { at, self, term, leader, isPolled }: LeaderChange,
  generation: number,
  names: Readonly<Record<string, string>>,
): LeadershipUpdate {
  if (at <= before.at) return { history: before, events: [] };
  const { loss } = before;
  // A learner cannot list the members, so it may have learnt its leader's name only later.
  const last = before.last && { ...before.last, name: names[before.last.id] ?? before.last.name };
  const unchanged = { history: { ...before, at }, events: [] };
  if (leader === undefined) {
    if (last === undefined || loss !== undefined) return unchanged;
    const what = last.id === self ? "stopped leading" : `lost its leader ${last.name}`;
    const lost = { at, what, isPolled: isPolled === true, isTold: false };
    return { history: { at, last, loss: lost }, events: [] };
  }
  // A status has the term of the last applied entry, so it can pair a new leader with an old term.
  const hasOldTerm =
    last?.generation === generation && (leader === last.id ? term < last.term : term <= last.term);
  if (isPolled && hasOldTerm) return unchanged;
  const isKnown = last?.id === leader && last.term === term && last.generation === generation;
  if (isKnown && loss === undefined) return unchanged;
  const name = names[leader] ?? `member ${leader}`;
  const what = leader === self ? "leads" : `follows ${name}`;
  const previous = last === undefined || last.id === leader ? "" : `; before, ${last.name} led`;
  const after = loss && `, ${((at - loss.at) / 1000).toFixed(3)} s after it ${loss.what}`;
  // The first poll, as after an upgrade, may find a leader that was elected months ago.
  const timing =
    isPolled && !last
      ? " (since before its agent first looked)"
      : describeTiming(isPolled === true);
  const event: ClusterEvent = {
    at: Math.floor(at),
    kind: "election",
    text: `${what} in term ${term} of generation ${generation}${after ?? previous}${timing}`,
    leadership: { generation, term, role: leader === self ? "leads" : "follows" },
  };
  return {
    history: { at, last: { name, id: leader, generation, term } },
    events: [...tellLastingLoss(before, at).events, event],
  };
}
