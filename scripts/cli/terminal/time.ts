/** Parses the times of `--at`, `--since` and `--until`, as milliseconds since 1970. */

import { UsageError } from "./errors.ts";
import { printProgress } from "./output.ts";
import { parseTimestamp } from "./timestamp.ts";

const durationUnitsMs: readonly (readonly [RegExp, number])[] = [
  [/^(s|secs?|seconds?)$/, 1000],
  [/^(m|mins?|minutes?)$/, 60_000],
  [/^(h|hrs?|hours?)$/, 3_600_000],
  [/^(d|days?)$/, 86_400_000],
  [/^(w|weeks?)$/, 604_800_000],
];

/** Relative times count from the process's start, so they mean the same throughout a command. */
export const processStartedAt: number = Date.now();

/** A time that is wrong or ambiguous in itself, so that no other program should try to read it. */
export class InvalidTimeError extends UsageError {}

/** Parses a timestamp with its zone, a Unix time, `now`, or a duration before `now`. */
export function parseTimeOption(option: string, text: string, now = processStartedAt): number {
  const refuse = (rule: string, Kind = UsageError): never => {
    throw new Kind(`${option} ${text}: ${rule}`);
  };
  const clean = stripPastedPunctuation(text);
  const unixTime = parseUnixTime(clean);
  if (unixTime !== undefined) return unixTime;
  const duration = parseDuration(clean.toLowerCase());
  if (!Number.isNaN(duration)) {
    // Next to hours or seconds, a capital M is in the place of the minutes.
    if (!/^[^H]*\d ?M(?![A-Za-z]| ?[\d.]+ ?[Ss])/.test(clean)) {
      return Math.max(0, now - Math.round(duration));
    }
    const Kind = /M\d/.test(clean) ? InvalidTimeError : UsageError;
    refuse("M could be minutes or months: write m for minutes", Kind);
  }
  const [, from, to] =
    /^(\S+Z)\.\.(\S+Z)$/.exec(clean) ?? /^(\d\d?:\d\d)-(\d\d?:\d\d)$/.exec(clean) ?? [];
  if (from !== undefined) refuse(`this is a range: give ${from} or ${to ?? ""}`, InvalidTimeError);
  const time = parseTimestamp(clean, now);
  if (typeof time === "number") return time;
  if (time !== undefined) refuse(time.rule, time.isZoneUnknown ? UsageError : InvalidTimeError);
  return refuse(
    "expected a time in UTC or with its offset, such as 2026-12-17T15:03:10Z, or a duration, such as 1h30m or '10 minutes ago'",
  );
}

/** Whether a valid time, such as `10m`, would mean another moment if it were typed next week. */
export function isRelativeTime(text: string | undefined): boolean {
  if (text === undefined) return false;
  return resolveTimeAt(text, processStartedAt + 604_800_000) !== parseTimeOption("--at", text);
}

/** What a time would have meant at `now`. A zone's abbreviation may be valid only in one season. */
export function resolveTimeAt(text: string, now: number): number | undefined {
  try {
    return parseTimeOption("--at", text, now);
  } catch {
    return undefined;
  }
}

/** Removes the quotes, brackets and commas that surround a time in JSON, a mail or a log. */
function stripPastedPunctuation(text: string): string {
  return text
    .trim()
    .replace(/\s+/g, " ")
    .replaceAll("\u2212", "-")
    .replace(/[,.;]$/, "")
    .replace(/^["'“([](.*)["'”)\]]$/, "$1");
}

/**
 * Parses seconds since 1970, also with git's offset, or milli-, micro- or nanoseconds. The number
 * of digits tells the unit. Without `@`, ten digits such as 2026121715 could be a date and an hour.
 */
function parseUnixTime(text: string): number | undefined {
  if (/^20\d\d[01]\d[0-3]\d[0-2]\d$/.test(text)) return undefined;
  const pattern =
    /^(?:@(?=\d{1,9}\b)|@?(?=\d{10}(?:\d{3}){0,3}\b))(\d+)(?:\.(\d+))?(?: [+-]\d{4})?$/;
  const [, whole, fraction = ""] = pattern.exec(text) ?? [];
  if (whole === undefined) return undefined;
  return Number((whole.padStart(10, "0") + fraction).padEnd(13, "0").slice(0, 13));
}

/** Returns the duration in milliseconds; NaN if the text is not a duration. */
function parseDuration(text: string): number {
  if (text === "now") return 0;
  if (!/^((now ?)?- ?)?(\d+(\.\d+)? ?[a-z]+,? ?)+(ago)?$/.test(text)) return NaN;
  return [...text.matchAll(/([\d.]+) ?([a-z]+)/g)].reduce(
    (sum, [, count, unit = ""]) =>
      sum + Number(count) * (durationUnitsMs.find(([names]) => names.test(unit))?.[1] ?? NaN),
    0,
  );
}

/** Formats a time in UTC, in a form that `parseTimeOption` reads back exactly. */
export function formatIsoTime(time: number): string {
  return new Date(time).toISOString();
}

/** A time range that includes both ends. Without `until` it lasts until now. */
export interface TimeRange {
  readonly since: number;
  readonly until?: number | undefined;
}

/** Parses `--since` and `--until`, and repeats them in UTC on standard error. */
export function parseTimeRangeOptions(given: {
  readonly since?: string | undefined;
  readonly until?: string | undefined;
}): TimeRange {
  const since = given.since === undefined ? 0 : parseTimeOption("--since", given.since);
  const until = given.until === undefined ? undefined : parseTimeOption("--until", given.until);
  const from = given.since === undefined ? "the beginning" : formatIsoTime(since);
  const to = until === undefined ? "now" : formatIsoTime(until);
  if (since > (until ?? processStartedAt)) {
    throw new UsageError(
      `--since ${given.since ?? ""} (${from}) is later than ${to}: give an earlier --since`,
    );
  }
  printProgress(`from ${from} until ${to}`);
  return { since, until };
}
