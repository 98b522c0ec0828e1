/** Turns a round of the main loop into events. */

import type { PendingEvent } from "../../../components/contract/stored/events.ts";
import { actionToEvent } from "../decisions/member/events.ts";
import type { AgentAction } from "../decisions/facts.ts";
import { recordEventIfChanged } from "../adapters/machine/eventSpool.ts";
import type { GatheredFacts } from "./observe.ts";

/** The last event text by topic, cached to avoid reading a file in every round. */
const lastEventByTopic = new Map<string, string>();

async function recordRoundEvent(
  topic: string,
  event: PendingEvent,
  options?: Parameters<typeof recordEventIfChanged>[2],
): Promise<void> {
  if (lastEventByTopic.get(topic) === event[1]) return;
  lastEventByTopic.set(topic, event[1]);
  await recordEventIfChanged(topic, event, options);
}

const alarmsClearedMessage = "etcd has no alarm any more";

/** Records events for a new machine and for changes of etcd's alarms. */
export async function recordObservedEvents({
  facts,
  live: { status },
}: GatheredFacts): Promise<void> {
  const started = `its agent has started on ${facts.self.instanceId}`;
  await recordRoundEvent("machine", ["machine", `${started}, for ${facts.self.volumeId}`], {
    by: started,
    at: performance.timeOrigin,
  });
  if (status === undefined || !facts.live.quorum) return;
  const alarms = [...new Set(status.errors.join().match(/NOSPACE|CORRUPT/g))].sort().join(" and ");
  await recordRoundEvent(
    "alarm",
    ["alarm", alarms === "" ? alarmsClearedMessage : `etcd has raised ${alarms}`],
    { atFirst: alarmsClearedMessage },
  );
}

export async function recordActionEvent(action: AgentAction): Promise<void> {
  const event = actionToEvent(action);
  if (event !== undefined) await recordRoundEvent("action", event);
}
