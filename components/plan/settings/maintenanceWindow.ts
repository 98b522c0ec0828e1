/** Parses and validates the setting `maintenanceWindow`. */

import type { MaintenanceWindow } from "../../contract/memberConfig.ts";
import type { SettingProblem } from "../../contract/problems.ts";

/** In the order of `Date.getUTCDay`. */
const weekdays = ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"];

const minutesPerDay = 1440;

/** Time for the members to update and reboot one after another. */
const minWindowMinutes = 60;

const windowPattern =
  /^([a-z][a-z, ]*[ ,])?([01]?\d|2[0-3]):([0-5]\d) ?[-–] ?([01]?\d|2[0-3]|24(?=:00)):([0-5]\d)(?: ?utc)?$/;

/** Parses lower-case text such as `sat,sun 23:00-02:00`; undefined if it is no valid window. */
export function parseMaintenanceWindow(text: string): MaintenanceWindow | undefined {
  const match = windowPattern.exec(text.replace(/\s+/g, " "));
  if (match === null) return undefined;
  const [, dayList = "daily", startHour, startMinute, endHour, endMinute] = match;
  const named = (dayList.match(/[a-z]+/g) ?? []).flatMap((word) =>
    word === "daily"
      ? [...weekdays.keys()]
      : weekdays.findIndex((day) => word.length >= 3 && day.startsWith(word)),
  );
  const start = 60 * Number(startHour) + Number(startMinute);
  const length = 60 * Number(endHour) + Number(endMinute) - start;
  const minutes = length < 0 ? length + minutesPerDay : length;
  if (named.includes(-1) || minutes < minWindowMinutes) return undefined;
  return { days: [...new Set(named)].sort((a, b) => a - b), startMinute: start, minutes };
}

export function validateMaintenanceWindow(value: string | undefined): SettingProblem[] {
  return value === undefined || parseMaintenanceWindow(value) !== undefined
    ? []
    : [
        {
          path: "maintenanceWindow",
          value,
          rule: "a window is a list of weekdays and a period of an hour or more, in UTC on the 24-hour clock",
          remedy: 'write it like "sun 02:00-05:00", "tue,thu 23:00-01:00" or "daily 03:00-04:00"',
        },
      ];
}
