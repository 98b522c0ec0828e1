/** Collects the events of all the agent's processes in a file, until the main process uploads them. */

import { appendFileSync, existsSync, statSync } from "node:fs";
import { readFile, rename, rm } from "node:fs/promises";

import {
  eventLimits,
  eventsSchema,
  type ClusterEvent,
  type EventKind,
  type Told,
} from "../../../../components/contract/events.ts";
import { paths } from "../os/paths.ts";
import { readIfThere, writeDurably } from "../os/files.ts";

/** The file takes no more than this while the bucket is away. */
const mostBytes = 2 ** 20;

let isSpooling = false;

/** Only a process on a machine has events to tell. */
export function startSpooling(): void {
  isSpooling = true;
}

/** Notes an event. Never throws. The text must not hold a client's key or value. */
export function noteEvent(kind: EventKind, text: string): void {
  if (!isSpooling) return;
  const event: ClusterEvent = { at: Date.now(), kind, text: text.slice(0, eventLimits.text) };
  try {
    if ((statSync(paths.events, { throwIfNoEntry: false })?.size ?? 0) > mostBytes) return;
    appendFileSync(paths.events, `${JSON.stringify(event)}\n`, { mode: 0o600 });
  } catch {
    // Nothing may fail for the sake of its record.
  }
}

/**
 * Notes an event, unless the last one on its topic since this machine booted was the same. Never throws.
 *
 * @param sameness what is compared, if not the text; and what counts as told before the first event
 */
export async function noteChange(
  topic: string,
  [kind, text]: Told,
  { by = text, atFirst = "" }: { readonly by?: string; readonly atFirst?: string } = {},
): Promise<void> {
  if (!isSpooling) return;
  try {
    if (by === ((await readIfThere(paths.lastEvent(topic))) ?? atFirst)) return;
    noteEvent(kind, text);
    await writeDurably(paths.lastEvent(topic), by);
  } catch {
    // Nothing may fail for the sake of its record.
  }
}

/** Hands the noted events to `upload`, and forgets them when that has succeeded. */
export async function drainEvents(
  upload: (events: readonly ClusterEvent[]) => Promise<void>,
): Promise<void> {
  const taken = `${paths.events}.taken`;
  if (!existsSync(taken)) {
    if (!existsSync(paths.events)) return;
    await rename(paths.events, taken);
  }
  const lines = (await readFile(taken, "utf8")).split("\n");
  await upload(lines.flatMap(eventIn));
  await rm(taken, { force: true });
}

/** A full disk leaves half a line. */
function eventIn(line: string): ClusterEvent[] {
  try {
    return eventsSchema.parse([JSON.parse(line)]);
  } catch {
    return [];
  }
}
