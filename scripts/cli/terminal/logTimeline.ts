/** Formats a member's stored logs like journalctl's output, with lines for gaps and machines. */

import { Readable } from "node:stream";
import { gunzipSync, gzipSync } from "node:zlib";
import {
  maxLogUploadBytes,
  notedUnitsUnit,
  noteUnit,
  type LogObjectName,
  type LogPeriod,
} from "../../../components/contract/stored/memberLogs.ts";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { escapeControlCharacters, sanitizeToOneLine } from "./untrustedText.ts";

export interface LogObject extends LogObjectName {
  /** Returns the content, or an error that concerns only this object. Throws any other. */
  readonly download: () => Promise<Uint8Array | Error>;
}

export interface LogQuery extends LogPeriod {
  readonly units: readonly string[];
  readonly maxLines: number;
  /** The machine whose journal follows the stored logs, and whether that has a line to show. */
  readonly live?: { readonly machine: string; readonly hasLines: boolean };
}

/** An object, and the lines that precede its own: a gap, or a change of machine. */
type LogSection = LogObject & { readonly heading: string };
type FormattedSection = LogSection & { readonly note: string; readonly lines: string[] };

/** Members upload once a minute, so a shorter time after the last upload is no gap. */
const uploadDelayMs = 120_000;

const formatTime = (at: number): string => `${new Date(at).toISOString().slice(0, 19)}+00:00`;

const formatGap = (since: number, until: number): string =>
  since < until
    ? `-- No logs are stored from ${formatTime(since)} to ${formatTime(until)} --\n`
    : "";

const formatMachineChange = (from: string | undefined, to: string): string =>
  from === to ? "" : `-- Machine ${to} --\n`;

/** Periods are cut where they overlap, as they do after an upload whose answer was lost. */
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

/** Finds the lines that fit the query. Each begins with a time, so none can imitate a heading. */
function formatUpload(
  section: LogSection,
  body: Uint8Array | Error,
  query: LogQuery,
): FormattedSection {
  const found = { ...section, note: "", lines: [] as string[] };
  const formatNote = (note: string): string =>
    `-- ${formatTime(section.since)} to ${formatTime(section.until)}: ${sanitizeToOneLine(note)} --\n`;
  const since = Math.max(query.since, section.since);
  const until = Math.min(query.until, section.until);
  try {
    if (body instanceof Error) throw body;
    const text = gunzipSync(body, { maxOutputLength: maxLogUploadBytes }).toString();
    const rows = escapeControlCharacters(text).matchAll(/^(\d+) (\w+) (.*)$/gm);
    for (const [, at, unit = "", rest = ""] of rows) {
      if (unit === noteUnit) found.note = formatNote(rest);
      else if (unit === notedUnitsUnit) {
        if (!rest.split(" ").some((noted) => query.units.includes(noted))) found.note = "";
      } else if (Number(at) >= since && Number(at) < until && query.units.includes(unit))
        found.lines.push(`${formatTime(Number(at))} ${rest}\n`);
    }
  } catch (error) {
    found.note = formatNote(`this upload is left out: ${errorMessage(error)}`);
  }
  return found;
}

/** Downloads ahead, but decompresses one object at a time, because each may be large. */
async function* readSections(
  sections: readonly LogSection[],
  query: LogQuery,
): AsyncGenerator<FormattedSection> {
  const download = async (each: LogSection): Promise<unknown> => [
    each,
    each.units.length === 0 ? gzipSync("") : await each.download(),
  ];
  const downloads = Readable.from(sections).map(download, { concurrency: 16 });
  for await (const [section, body] of downloads as AsyncIterable<[LogSection, Uint8Array | Error]>)
    yield formatUpload(section, body, query);
}

/** Yields each upload's lines of a query, oldest first, without lines for gaps and machines. */
export function readStoredLines(
  objects: readonly LogObject[],
  query: LogQuery,
): AsyncGenerator<FormattedSection> {
  return readSections(planSections(objects, query), query);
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
    const isGap = live?.hasLines === true || Date.now() - end > uploadDelayMs;
    if (isGap && machine !== live?.machine) yield formatGap(end, until);
  } finally {
    // Even after a failure, the journal must not pass for an earlier machine's.
    if (live?.hasLines === true) yield formatMachineChange(machine, live.machine);
  }
}
