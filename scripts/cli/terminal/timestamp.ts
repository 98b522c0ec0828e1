/** Parses a timestamp as our commands, AWS, systemd, PostgreSQL, Go, git or `date` print it. */

import { parseTimeZone, timeZonePattern, type TimestampProblem } from "./timeZones.ts";

// prettier-ignore
const monthNames = [
  "JANUARY", "FEBRUARY", "MARCH", "APRIL", "MAY", "JUNE", "JULY", "AUGUST", "SEPTEMBER", "OCTOBER",
  "NOVEMBER", "DECEMBER",
];
const weekdayNames = ["SUNDAY", "MONDAY", "TUESDAY", "WEDNESDAY", "THURSDAY", "FRIDAY", "SATURDAY"];

/** Matches each name, and its abbreviations of three letters or more. */
function buildNamePattern(names: readonly string[]): string {
  return names
    .flatMap((name) => Array.from({ length: name.length - 2 }, (_, cut) => name.slice(0, 3 + cut)))
    .join("|");
}

const weekdayPattern = `(?:(?<weekday>${buildNamePattern(weekdayNames)}) )?`;
const monthPattern = `(?<month>${buildNamePattern(monthNames)})`;
const dayPattern = String.raw`(?<day>\d\d?)`;
const yearPattern = String.raw`(?<year>\d{4})`;
const fractionPattern = String.raw`(?:[.,](?<fraction>\d+))?`;
const clockPattern = String.raw`(?<hour>\d\d?):(?<minute>\d\d)(?::(?<second>\d\d)${fractionPattern})?(?: ?(?<half>[AP]M))?`;
const zonePattern = `(?: ?(?<zone>${timeZonePattern}))?`;

const timestampPatterns = [
  // ISO 8601. The keys in the bucket have milliseconds without a dot.
  String.raw`${yearPattern}-?(?<month>\d\d)-?(?<day>\d\d)[T ](?<hour>\d\d):?(?<minute>\d\d)(?::?(?<second>\d\d)(?:(?:[.,]|(?<=T\d{6})(?=\d{3}Z))(?<fraction>\d+))?)?${zonePattern}`,
  // systemd, and the consoles of EC2 and Auto Scaling.
  String.raw`${yearPattern}[-/](?<month>\d\d?)[-/]${dayPattern} ${clockPattern}${zonePattern}`,
  `${yearPattern} ${monthPattern} ${dayPattern} ${clockPattern}${zonePattern}`,
  // `date`, git and PostgreSQL, with the year after the time.
  ...[`${monthPattern} ${dayPattern}`, `${dayPattern} ${monthPattern}`].flatMap((date) => [
    `${date} ${clockPattern}${zonePattern} ${yearPattern}`,
    `${date} ${clockPattern} ${yearPattern}${zonePattern}`,
  ]),
  // Mails, HTTP, Go's RFC layouts, and AWS's other consoles.
  String.raw`${dayPattern}[ /-]${monthPattern}[ /-](?<year>\d{4}|\d\d)[ :]${clockPattern}${zonePattern}`,
  `${monthPattern} ${dayPattern} ${yearPattern} ${clockPattern}${zonePattern}`,
  // PostgreSQL's styles German and SQL. The latter begins with the day or with the month.
  String.raw`${dayPattern}\.(?<month>\d\d?)\.${yearPattern} ${clockPattern}${zonePattern}`,
  String.raw`(?<either>\d\d?)/(?<other>\d\d?)/${yearPattern} ${clockPattern}${zonePattern}`,
  // Go's `time.Layout`.
  String.raw`(?<month>\d\d)/${dayPattern} ${clockPattern} '(?<year>\d\d)${zonePattern}`,
  // The clock of `status --watch`, and git's `--date=human`.
  `${clockPattern} ?(?<zone>${timeZonePattern})`,
].map((pattern) => new RegExp(`^${weekdayPattern}${pattern}$`));

type TimestampFields = Partial<Record<string, string>>;

/** Removes punctuation, and what programs append to a timestamp without changing its meaning. */
function normalizeTimestamp(text: string): string {
  return (
    text
      .toUpperCase()
      // Go's monotonic clock, systemctl's age, and the name of the zone in a browser.
      .replace(/ M=[+-][\d.]+$|;[ \w]+ (AGO|LEFT)$|(?<=GMT[+-]\d{4}) \([^()]+\)$/, "")
      .replace(/ \(([^()]+)\)$/, " $1")
      .replace(/,? AT |, /g, " ")
  );
}

const padNumber = (value: string | number): string => String(value).padStart(2, "0");

/**
 * Returns milliseconds since 1970, or undefined if the text has the form of no timestamp. A time
 * without a date is today's, as for `date` and journalctl, or on the latest day with its weekday.
 */
export function parseTimestamp(text: string, now: number): number | TimestampProblem | undefined {
  const clean = normalizeTimestamp(text);
  const fields = timestampPatterns.map((pattern) => pattern.exec(clean)).find(Boolean)?.groups;
  if (fields === undefined) return undefined;
  const date = resolveDate(fields, now);
  if (typeof date !== "string") return date;
  const clock = resolveClock(fields);
  if (typeof clock !== "string") return clock;
  const { fraction = "", month = "", weekday, zone = "" } = fields;
  const local = `${date}T${clock}`;
  const asUtc = new Date(`${local}.${fraction.padEnd(3, "0").slice(0, 3)}Z`);
  if (Number.isNaN(asUtc.getTime()) || !asUtc.toISOString().startsWith(local)) {
    return { rule: "there is no such date or time" };
  }
  if (weekday !== undefined && weekdayNames[asUtc.getUTCDay()]?.startsWith(weekday) !== true) {
    const actual = asUtc.toLocaleDateString("en-US", { weekday: "long", timeZone: "UTC" });
    return { rule: `the weekday does not match ${date}, which is a ${actual}: correct either` };
  }
  const offset = parseTimeZone(zone, asUtc, !/[A-Z]/.test(month));
  if (typeof offset === "number") return asUtc.getTime() - offset * 60_000;
  const localMinutes = -new Date(local).getTimezoneOffset();
  const size = Math.abs(localMinutes || 60);
  const example = `${localMinutes < 0 ? "-" : "+"}${padNumber(Math.floor(size / 60))}:${padNumber(size % 60)}`;
  const remedy = `write ${local}Z for UTC, or an offset, as in ${local}${example}`;
  return { ...offset, rule: `${offset.rule}: ${remedy}` };
}

/** Returns the date as `2026-12-17`, which may not exist. */
function resolveDate(fields: TimestampFields, now: number): string | TimestampProblem {
  const { year, month = "", day = "", either, other = "", weekday, zone = "" } = fields;
  if (year === undefined) {
    const offset = parseTimeZone(zone, new Date(now), false);
    const minutes = typeof offset === "number" ? offset : 0;
    const date = new Date(now + minutes * 60_000);
    if (weekday !== undefined) {
      const named = weekdayNames.findIndex((name) => name.startsWith(weekday));
      date.setUTCDate(date.getUTCDate() - ((date.getUTCDay() - named + 7) % 7));
    }
    return date.toISOString().slice(0, 10);
  }
  const formatDate = (...monthAndDay: (string | number)[]): string =>
    [year.padStart(4, "20"), ...monthAndDay.map(padNumber)].join("-");
  if (either === undefined) {
    return formatDate(monthNames.findIndex((name) => name.startsWith(month)) + 1 || month, day);
  }
  const [monthFirst, dayFirst] = [formatDate(either, other), formatDate(other, either)];
  if (Number(either) > 12) return dayFirst;
  if (Number(other) > 12 || monthFirst === dayFirst) return monthFirst;
  return { rule: `the day or the month could be first: write ${dayFirst} or ${monthFirst}` };
}

/** Returns the time of day on the 24-hour clock, as `15:03:10`. */
function resolveClock(fields: TimestampFields): string | TimestampProblem {
  const { hour = "", minute = "", second = "00", half } = fields;
  const given = Number(hour);
  if ((half === "AM" && given > 12) || (half === "PM" && given === 0)) {
    return { rule: `the hour ${hour} contradicts ${half}: correct it, or leave ${half} out` };
  }
  const hours = half === undefined || given > 12 ? given : (given % 12) + (half === "PM" ? 12 : 0);
  return `${padNumber(hours)}:${minute}:${second}`;
}
