/** The one place where an agent moves the leader. */

import { recordEvent } from "../machine/eventSpool.ts";
import { logLine } from "../os/log.ts";
import type { EtcdEndpoint } from "./client.ts";

export interface LeaderMove {
  /** The name of the current leader. */
  readonly from: string;
  /** The successor, which the caller has found fit to lead. */
  readonly to: { readonly id: string; readonly name: string };
  /** A clause that follows "because" in the event. */
  readonly because: string;
}

/**
 * Asks the leader to hand over, and records why as an event. Returns the event's text. Each move
 * prolongs every lease by up to five minutes, so a caller must not repeat it without a limit.
 */
export async function moveLeadership(
  leader: Pick<EtcdEndpoint, "moveLeader">,
  { from, to, because }: LeaderMove,
): Promise<string> {
  const askedAt = Date.now();
  await leader.moveLeader(to.id);
  const text = `moved leadership from ${from} to ${to.name}, because ${because}`;
  logLine(text);
  recordEvent("election", text, askedAt);
  return text;
}
