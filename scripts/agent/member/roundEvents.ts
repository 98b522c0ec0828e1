/** Turns a round of the main loop into events. */

import type { PendingEvent } from "../../../components/contract/stored/events.ts";
import { actionToEvent } from "../decisions/member/events.ts";
import type { AgentAction } from "../decisions/facts.ts";
import { recordEventIfChanged } from "../adapters/machine/eventSpool.ts";
import type { GatheredFacts } from "./observe.ts";

/** The last event text by topic, cached to avoid reading a file in every round. */
const lastEventByTopic = new Map<string, string>();

async function recordRoundEvent(topic: string, event: PendingEvent, atFirst = ""): Promise<void> {
  if (lastEventByTopic.get(topic) === event[1]) return;
  lastEventByTopic.set(topic, event[1]);
  await recordEventIfChanged(topic, event, { atFirst });
}

const alarmsClearedMessage = "etcd has no alarm any more";

/** Records events for a new machine, a won election and changes of etcd's alarms. */
export async function recordObservedEvents({
  facts,
  live: { status },
}: GatheredFacts): Promise<void> {
  await recordRoundEvent("machine", [
    "machine",
    `its agent has started on ${facts.self.instanceId}`,
  ]);
  if (status === undefined || !facts.live.quorum) return;
  if (status.leader === status.id) {
    const generation = facts.disk.kind === "data" ? facts.disk.marker.generation : "?";
    await recordRoundEvent("leader", [
      "election",
      `leads in term ${status.raftTerm} of generation ${generation}`,
    ]);
  }
  const alarms = [...new Set(status.errors.join().match(/NOSPACE|CORRUPT/g))].sort().join(" and ");
  await recordRoundEvent(
    "alarm",
    ["alarm", alarms === "" ? alarmsClearedMessage : `etcd has raised ${alarms}`],
    alarmsClearedMessage,
  );
}

export async function recordActionEvent(
  action: AgentAction,
  { facts }: GatheredFacts,
): Promise<void> {
  const event = actionToEvent(action, facts.self.volumeId);
  if (event !== undefined) await recordRoundEvent("action", event);
}
