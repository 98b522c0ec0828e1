/** Puts events in order, and keeps one of those that tell of the same thing. */

import type { EventWithAuthor } from "./events.ts";

/** The members learn of a winner within milliseconds, but their clocks may differ. */
const sameElectionMs = 2000;

/** Each member waits for its leader for up to twice the election timeout, which is at most 5 s. */
const sameLossMs = 10_000;

const identifyTerm = ({ leadership }: EventWithAuthor): string =>
  `${leadership?.generation} ${leadership?.term}`;

/**
 * Every member tells of an election. This keeps the winner's event, or else the first follower's,
 * and the later one of a member that was cut off. Members that lose a leader together share one.
 */
export function buildTimeline(all: readonly EventWithAuthor[]): EventWithAuthor[] {
  // A member repeats an upload whose response was lost. Two commands can be alike, though.
  const unique = new Map(
    all.map((event, place) => [event.kind === "command" ? place : JSON.stringify(event), event]),
  );
  const events = [...unique.values()].sort((a, b) => a.at - b.at);
  const elections = new Map<string, EventWithAuthor>();
  for (const role of ["leads", "follows"])
    for (const event of events)
      if (event.leadership?.role === role && !elections.has(identifyTerm(event)))
        elections.set(identifyTerm(event), event);
  const leaderless = new Set<string>();
  const losses = new Map<string, { readonly first: EventWithAuthor; readonly also: string[] }>();
  const rows: { readonly first: EventWithAuthor; readonly also: string[] }[] = [];
  for (const event of events) {
    const [row, term] = [{ first: event, also: [] }, identifyTerm(event)];
    const role = event.leadership?.role;
    if (role === "lost") {
      leaderless.add(event.by);
      const { first, also = [] } = losses.get(term) ?? {};
      const isShared =
        first?.text === event.text &&
        event.at - first.at <= sameLossMs &&
        ![first.by, ...also].includes(event.by);
      if (isShared) {
        also.push(event.by);
        continue;
      }
      losses.set(term, row);
    } else if (role === "leads" || role === "follows") {
      const election = elections.get(term) ?? event;
      const isBack = leaderless.delete(event.by) && event.at - election.at > sameElectionMs;
      if (role === "follows" && election !== event && !isBack) continue;
    }
    rows.push(row);
  }
  return rows.map(({ first, also }) =>
    also.length === 0 ? first : { ...first, text: `${first.text}, as did ${also.join(", ")}` },
  );
}
