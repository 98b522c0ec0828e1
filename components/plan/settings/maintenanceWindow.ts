/** Parses and validates the setting `maintenanceWindow`. */

import type { MaintenanceWindow } from "../../contract/stored/memberConfig.ts";
import type { SettingProblem } from "../../contract/util/problems.ts";

/** In the order of `Date.getUTCDay`. */
const weekdays = ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"];

const minutesPerDay = 1440;

/** Time for the members to update and reboot one after another. */
const minWindowMinutes = 60;

const weekdaySets = new Map([
  ["daily", [0, 1, 2, 3, 4, 5, 6]],
  ["weekday", [1, 2, 3, 4, 5]],
  ["weekend", [0, 6]],
]);

/** Days, start, the day of the end as RDS writes it, end, and zone. */
const windowPattern =
  /^(?:([a-z][a-z, -]*)[ ,:])?([01]?\d|2[0-3]):([0-5]\d)-(?:([a-z]+)[ :])?([01]?\d|2[0-3]|24(?=:00)):([0-5]\d) ?(\D.*)?$/;

const formRule =
  "a window is a list of weekdays and a period of an hour or more, in UTC on the 24-hour clock";

/** Returns the weekday that a name or its abbreviation means, or -1. */
function findWeekday(word: string): number {
  return weekdays.findIndex((day) => word.length >= 3 && `${day}s`.startsWith(word));
}

/** Lists the days of `tue`, `mon-fri` or `daily`; with -1 for anything else. */
function listWeekdays(word: string): number[] {
  const set = weekdaySets.get(word.replace(/s$/, ""));
  if (set !== undefined) return set;
  const [first = -1, last = first, ...rest] = word.split("-").map(findWeekday);
  if (first === -1 || last === -1 || rest.length > 0) return [-1];
  return Array.from({ length: ((last - first + 7) % 7) + 1 }, (_, after) => (first + after) % 7);
}

/** Returns the window, or the rule that the text breaks. */
function readMaintenanceWindow(text: string): MaintenanceWindow | string {
  const clean = text.replace(/\s+/g, " ").replace(/ ?(?:[-–—]|\.\.| to ) ?/g, "-");
  const match = windowPattern.exec(clean);
  if (match === null) return formRule;
  const [, dayList = "daily", startHour, startMinute, endDay, endHour, endMinute, zone] = match;
  if (!/^\(?(utc|gmt|z)\)?$/.test(zone ?? "utc")) return formRule;
  const words = (dayList.match(/[a-z-]+/g) ?? []).filter((word) => word !== "and");
  const days = [...new Set(words.flatMap(listWeekdays))].sort((a, b) => a - b);
  const [firstDay = -1] = days;
  const lastDay = endDay === undefined ? firstDay : findWeekday(endDay);
  if (firstDay === -1 || lastDay === -1) {
    return "a day is an English name, its first three letters, or a range such as mon-fri";
  }
  if (endDay !== undefined && days.length > 1) {
    return "a window that names the day of its end starts on a single day";
  }
  const start = 60 * Number(startHour) + Number(startMinute);
  const end =
    ((lastDay - firstDay + 7) % 7) * minutesPerDay + 60 * Number(endHour) + Number(endMinute);
  const minutes = end - start + (end >= start ? 0 : minutesPerDay * (endDay === undefined ? 1 : 7));
  if (minutes < minWindowMinutes) {
    return `it lasts ${minutes} minutes, and the members need ${minWindowMinutes} to update one after another`;
  }
  if (minutes > minutesPerDay) return "a window lasts 24 hours at most";
  return { days, startMinute: start, minutes };
}

/** Parses lower-case text such as `sat,sun 23:00-02:00`; undefined if it is no valid window. */
export function parseMaintenanceWindow(text: string): MaintenanceWindow | undefined {
  const window = readMaintenanceWindow(text);
  return typeof window === "string" ? undefined : window;
}

export function validateMaintenanceWindow(value: string | undefined): SettingProblem[] {
  const rule = value === undefined ? undefined : readMaintenanceWindow(value);
  const remedy = 'write it like "sun 02:00-05:00", "tue,thu 23:00-01:00" or "daily 03:00-04:00"';
  return typeof rule === "string" ? [{ path: "maintenanceWindow", value, rule, remedy }] : [];
}
