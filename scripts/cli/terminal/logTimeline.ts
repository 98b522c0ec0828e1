/** Formats a member's stored logs like journalctl's output, with lines for gaps and machines. */

import { Readable } from "node:stream";
import {
  noteUnit,
  type LogObjectName,
  type LogPeriod,
} from "../../../components/contract/stored/memberLogs.ts";
import { escapeControlCharacters, sanitizeToOneLine } from "./untrustedText.ts";

export interface LogObject extends LogObjectName {
  /** Returns the text, or an error that concerns only this object. Throws any other. */
  readonly download: () => Promise<string | Error>;
}

export interface LogQuery extends LogPeriod {
  readonly units: readonly string[];
  readonly maxLines: number;
  /** The machine whose journal follows the stored logs, and whether that has a line to show. */
  readonly live?: { readonly machine: string; readonly hasLines: boolean };
}

/** An object, and the lines that precede its own: a gap, or a change of machine. */
type LogSection = LogObject & { readonly heading: string };

/** Members upload once a minute, so a shorter time after the last upload is no gap. */
const uploadDelayMs = 120_000;

const formatTime = (at: number): string => new Date(at).toISOString().replace(/\..*/, "+00:00");

const formatGap = (since: number, until: number): string =>
  since < until
    ? `-- No logs are stored from ${formatTime(since)} to ${formatTime(until)} --\n`
    : "";

const formatMachineChange = (from: string | undefined, to: string): string =>
  from === to ? "" : `-- Machine ${to} --\n`;

/** An upload whose answer was lost is repeated with more lines, so periods are cut where they overlap. */
function planSections(objects: readonly LogObject[], query: LogQuery): LogSection[] {
  return objects.flatMap((object, at) => {
    const { until = query.since || Infinity, instanceId = query.live?.machine } =
      objects[at - 1] ?? {};
    const since =
      at > 0 && instanceId === object.instanceId ? Math.max(object.since, until) : object.since;
    const heading = formatGap(until, since) + formatMachineChange(instanceId, object.instanceId);
    const units = object.units.filter((unit) => query.units.includes(unit));
    return heading === "" && units.length === 0 ? [] : { ...object, since, units, heading };
  });
}

/** Reads a section's lines that fit the query. Each begins with a time, so none can imitate a heading. */
async function readLines(
  section: LogSection,
  query: LogQuery,
): Promise<{ note: string; lines: string[] }> {
  const text = section.units.length === 0 ? "" : await section.download();
  const period = `${formatTime(section.since)} to ${formatTime(section.until)}`;
  const formatNote = (note: string): string => `-- ${period}: ${sanitizeToOneLine(note)} --\n`;
  if (text instanceof Error) return { note: formatNote(text.message), lines: [] };
  const [since, until] = [
    Math.max(query.since, section.since),
    Math.min(query.until, section.until),
  ];
  const found = { note: "", lines: [] as string[] };
  for (const [, at, unit = "", rest = ""] of escapeControlCharacters(text).matchAll(
    /^(\d+) (\w+) (.*)$/gm,
  )) {
    if (unit === noteUnit) found.note = formatNote(rest);
    else if (Number(at) >= since && Number(at) < until && query.units.includes(unit))
      found.lines.push(`${formatTime(Number(at))} ${rest}\n`);
  }
  return found;
}

/** Reads sections in their order, a few at a time, because a day of them does not fit into memory. */
function readSections(
  sections: readonly LogSection[],
  query: LogQuery,
): AsyncIterable<LogSection & Awaited<ReturnType<typeof readLines>>> {
  const read = async (each: LogSection): Promise<object> => ({
    ...each,
    ...(await readLines(each, query)),
  });
  return Readable.from(sections).map(read, { concurrency: 8 });
}

/** Yields the newest lines of a query, oldest first. `objects` are those that overlap its period. */
export async function* formatStoredLogs(
  objects: readonly LogObject[],
  query: LogQuery,
): AsyncGenerator<string> {
  const { until, live, maxLines } = query;
  const sections = planSections(objects, query);
  let [first, excess] = [maxLines === Infinity ? 0 : sections.length, -maxLines];
  for await (const { lines } of readSections(sections.slice(0, first).reverse(), query)) {
    first -= 1;
    if ((excess += lines.length) >= 0) break;
  }
  let machine = live?.machine;
  try {
    for await (const section of readSections(sections.slice(first), query)) {
      const start = excess < 0 ? section.heading : formatMachineChange(machine, section.instanceId);
      yield start + section.note + section.lines.slice(Math.max(0, excess)).join("");
      [excess, machine] = [-1, section.instanceId];
    }
    const end = objects.at(-1)?.until ?? until;
    const isGap = live?.hasLines === true || until - end > uploadDelayMs;
    if (isGap && machine !== live?.machine) yield formatGap(end, until);
  } finally {
    // Even after a failure, the journal must not pass for an earlier machine's.
    if (live?.hasLines === true) yield formatMachineChange(machine, live.machine);
  }
}
