/**
 * Collects the events of all the agent's processes in a file, until the main process uploads them.
 */

import { appendFileSync, existsSync, statSync } from "node:fs";
import { readFile, rename, rm } from "node:fs/promises";

import {
  clusterEventLimits,
  eventBatchSchema,
  type ClusterEvent,
  type ClusterEventKind,
  type PendingEvent,
} from "../../../../components/contract/stored/events.ts";
import { parseOperatorLogin } from "../../../../components/contract/access/operators.ts";
import { paths } from "../os/paths.ts";
import { readFileIfExists, writeFileDurably } from "../os/files.ts";

/** Limits the event spool's growth while the bucket is unreachable. */
const maxEventSpoolBytes = 2 ** 20;

let isEventSpoolEnabled = false;

/** Enables the event spool. It is off by default, so that only an agent process records events. */
export function enableEventSpool(): void {
  isEventSpoolEnabled = true;
}

/**
 * Records an event, with the name of the operator whose command this process runs. Never throws.
 * The text must not contain a client's key or value.
 *
 * @param at when it happened, if that was before now
 */
export function recordEvent(kind: ClusterEventKind, text: string, at: number = Date.now()): void {
  const operator = parseOperatorLogin(process.env["SUDO_USER"]);
  const by = operator === undefined ? "" : ` (by ${operator})`;
  spoolEvent({ at, kind, text: text.slice(0, clusterEventLimits.text - by.length) + by });
}

/** Records an event as it is. Never throws. */
export function spoolEvent(event: ClusterEvent): void {
  if (!isEventSpoolEnabled) return;
  const line = `${JSON.stringify({ ...event, at: Math.floor(event.at) })}\n`;
  try {
    if ((statSync(paths.events, { throwIfNoEntry: false })?.size ?? 0) > maxEventSpoolBytes) return;
    appendFileSync(paths.events, line, { mode: 0o600 });
  } catch {
    // A failure to record an event must not fail the caller.
  }
}

/**
 * Records an event, unless it repeats the last one on its topic since boot. Never throws. `by` is
 * compared instead of the text; `atFirst` stands for the last event before there is one.
 */
export async function recordEventIfChanged(
  topic: string,
  [kind, text]: PendingEvent,
  {
    by = text,
    atFirst = "",
    at,
  }: { readonly by?: string; readonly atFirst?: string; readonly at?: number } = {},
): Promise<void> {
  if (!isEventSpoolEnabled) return;
  try {
    if (by === ((await readFileIfExists(paths.lastEvent(topic))) ?? atFirst)) return;
    recordEvent(kind, text, at);
    await writeFileDurably(paths.lastEvent(topic), by);
  } catch {
    // A failure to record an event must not fail the caller.
  }
}

/** Passes the spooled events to `upload`, and deletes them once the upload has succeeded. */
export async function drainEvents(
  upload: (events: readonly ClusterEvent[]) => Promise<void>,
): Promise<void> {
  const taken = `${paths.events}.taken`;
  if (!existsSync(taken)) {
    if (!existsSync(paths.events)) return;
    await rename(paths.events, taken);
  }
  const lines = (await readFile(taken, "utf8")).split("\n");
  await upload(lines.flatMap(parseEventLine));
  await rm(taken, { force: true });
}

/** Skips an unparsable line, such as the half line that a full disk leaves. */
function parseEventLine(line: string): ClusterEvent[] {
  try {
    return eventBatchSchema.parse([JSON.parse(line)]);
  } catch {
    return [];
  }
}
