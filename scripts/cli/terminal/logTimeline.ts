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

/** An upload's lines that fit a query, and the note that precedes them, if any. */
interface UploadText {
  readonly note: string;
  readonly lines: string[];
}

type FormattedSection = LogSection & UploadText;

/** A section with its object's content, or with the reason why that is missing. */
interface DownloadedSection {
  readonly section: LogSection;
  readonly body: Uint8Array | Error;
}

/** Where the newest `maxLines` lines begin. */
interface FirstSection {
  readonly index: number;
  /** Whether the limit is reached there. What precedes its first shown line is then left out. */
  readonly isAtLimit: boolean;
  readonly linesToSkip: number;
}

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
function planSection(
  object: LogObject,
  previous: LogObject | undefined,
  query: LogQuery,
): LogSection {
  const isSameMachine = previous !== undefined && previous.instanceId === object.instanceId;
  const since = isSameMachine ? Math.max(object.since, previous.until) : object.since;
  // Before the first object, there is a gap only if the query says where its period begins.
  const gapStart = previous?.until ?? (query.since === 0 ? since : query.since);
  const previousMachine = previous?.instanceId ?? query.live?.machine;
  const heading =
    formatGap(gapStart, since) + formatMachineChange(previousMachine, object.instanceId);
  const units = object.units.filter((unit) => query.units.includes(unit));
  return { ...object, since, units, heading };
}

/** Leaves out the objects that have neither a heading nor lines of the query's units. */
function planSections(objects: readonly LogObject[], query: LogQuery): LogSection[] {
  return objects
    .map((object, at) => planSection(object, objects[at - 1], query))
    .filter(({ heading, units }) => heading !== "" || units.length > 0);
}

const formatNote = ({ since, until }: LogSection, note: string): string =>
  `-- ${formatTime(since)} to ${formatTime(until)}: ${sanitizeToOneLine(note)} --\n`;

/** Finds the lines that fit the query. Each begins with a time, so none can imitate a heading. */
function formatUploadRows(section: LogSection, text: string, query: LogQuery): UploadText {
  const since = Math.max(query.since, section.since);
  const until = Math.min(query.until, section.until);
  const lines: string[] = [];
  let note = "";
  const rows = escapeControlCharacters(text).matchAll(/^(\d+) (\w+) (.*)$/gm);
  for (const [, time, unit = "", rest = ""] of rows) {
    const at = Number(time);
    if (unit === noteUnit) {
      note = formatNote(section, rest);
    } else if (unit === notedUnitsUnit) {
      const concernsQuery = rest.split(" ").some((noted) => query.units.includes(noted));
      if (!concernsQuery) note = "";
    } else if (at >= since && at < until && query.units.includes(unit)) {
      lines.push(`${formatTime(at)} ${rest}\n`);
    }
  }
  return { note, lines };
}

/** An upload that cannot be read becomes a note, so that the others are still shown. */
function formatUpload({ section, body }: DownloadedSection, query: LogQuery): UploadText {
  try {
    if (body instanceof Error) throw body;
    const text = gunzipSync(body, { maxOutputLength: maxLogUploadBytes }).toString();
    return formatUploadRows(section, text, query);
  } catch (error) {
    const note = formatNote(section, `this upload is left out: ${errorMessage(error)}`);
    return { note, lines: [] };
  }
}

/** A section without the query's units is there only for its heading, and needs no download. */
async function downloadSection(section: LogSection): Promise<DownloadedSection> {
  const body = section.units.length === 0 ? gzipSync("") : await section.download();
  return { section, body };
}

/** Downloads ahead, but decompresses one object at a time, because each may be large. */
async function* readSections(
  sections: readonly LogSection[],
  query: LogQuery,
): AsyncGenerator<FormattedSection> {
  const downloads = Readable.from(sections).map(downloadSection, { concurrency: 16 });
  for await (const download of downloads as AsyncIterable<DownloadedSection>) {
    yield { ...download.section, ...formatUpload(download, query) };
  }
}

/** Yields each upload's lines of a query, oldest first, without lines for gaps and machines. */
export function readStoredLines(
  objects: readonly LogObject[],
  query: LogQuery,
): AsyncGenerator<FormattedSection> {
  return readSections(planSections(objects, query), query);
}

/** Counts lines from the newest section backwards, until the query's limit is reached. */
async function findFirstSection(
  sections: readonly LogSection[],
  query: LogQuery,
): Promise<FirstSection> {
  const oldest = { index: 0, isAtLimit: false, linesToSkip: 0 };
  if (query.maxLines === Infinity) return oldest;
  let index = sections.length;
  let lineCount = 0;
  for await (const { lines } of readSections(sections.toReversed(), query)) {
    index -= 1;
    lineCount += lines.length;
    if (lineCount >= query.maxLines) {
      return { index, isAtLimit: true, linesToSkip: lineCount - query.maxLines };
    }
  }
  return oldest;
}

/** The gap between the last upload and the period's end; empty if the next upload is not due. */
function formatFinalGap(objects: readonly LogObject[], { until, live }: LogQuery): string {
  const storedUntil = objects.at(-1)?.until ?? until;
  const isGap = live?.hasLines === true || Date.now() - storedUntil > uploadDelayMs;
  return isGap ? formatGap(storedUntil, until) : "";
}

/** Yields the newest lines of a query, oldest first. `objects` are those that overlap its period. */
export async function* formatStoredLogs(
  objects: readonly LogObject[],
  query: LogQuery,
): AsyncGenerator<string> {
  const { live } = query;
  const sections = planSections(objects, query);
  const first = await findFirstSection(sections, query);
  // The machine to which a reader attributes the next line, unless a heading names another.
  let machine = live?.machine;
  let isFirst = true;
  try {
    for await (const section of readSections(sections.slice(first.index), query)) {
      const { instanceId, heading, note, lines } = section;
      if (isFirst && first.isAtLimit) {
        const shown = lines.slice(first.linesToSkip);
        yield formatMachineChange(machine, instanceId) + note + shown.join("");
      } else {
        yield heading + note + lines.join("");
      }
      machine = instanceId;
      isFirst = false;
    }
    // The live machine's journal continues its own uploads without a gap.
    if (machine !== live?.machine) yield formatFinalGap(objects, query);
  } finally {
    // Even after a failure, the journal must not pass for an earlier machine's.
    if (live?.hasLines === true) yield formatMachineChange(machine, live.machine);
  }
}
