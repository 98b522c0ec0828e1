/** Parses the time zone of a timestamp, and refuses one that could mean several offsets. */

/** UTC offsets in hours. An ambiguous abbreviation is prefixed with its zone name's first word. */
// prettier-ignore
const timeZoneOffsetHours: Readonly<Record<string, number>> = {
  Z: 0, UTC: 0, GMT: 0, WET: 0, WEST: 1, BST: 1, CET: 1, CEST: 2, EET: 2, EEST: 3, MSK: 3, IDT: 3,
  WAT: 1, CAT: 2, SAST: 2, EAT: 3, PKT: 5, WIB: 7, WITA: 8, WIT: 9, HKT: 8, JST: 9, KST: 9,
  AWST: 8, ACST: 9.5, ACDT: 10.5, AEST: 10, AEDT: 11, CHST: 10, NZST: 12, NZDT: 13, HST: -10,
  HDT: -9, AKST: -9, AKDT: -8, PDT: -7, MST: -7, MDT: -6, EST: -5, EDT: -4, ADT: -3, NST: -3.5,
  NDT: -2.5, "Pacific PST": -8, "Philippine PST": 8, "Atlantic AST": -4, "Central CST": -6,
  "Central CDT": -5, "Cuba CST": -5, "Cuba CDT": -4, "China CST": 8, "Taipei CST": 8,
  "Taiwan CST": 8, "India IST": 5.5, "Irish IST": 1, "Israel IST": 2,
};

/** Zones range from -12 to +14. The `-15:00` of `14:00-15:00` is the end of a period. */
const offsetPattern = String.raw`(?:(?:[+-](?:0\d|1[0-2])|\+1[34])(?::?[0-5]\d)?|[+-]\d(?::[0-5]\d)?)`;
const abbreviationPattern = "Z|[A-Z]{3,5}";

/** Go prints the offset and then the zone's abbreviation, which for many zones is an offset too. */
export const timeZonePattern = `(?:UTC|GMT)?${offsetPattern}(?: (?:${abbreviationPattern}|${offsetPattern}))?|${abbreviationPattern}`;

/** Why a timestamp is refused. `isZoneUnknown` if a program with more zones might read it. */
export interface TimestampProblem {
  readonly rule: string;
  readonly isZoneUnknown?: boolean;
}

/** Returns the minutes east of UTC of an offset, or of an abbreviation that has one meaning. */
function findOffsetMinutes(zone: string): number | undefined {
  const [, sign, hours, minutes = 0] = /([+-])(\d\d?):?(\d\d)?$/.exec(zone) ?? [];
  if (sign !== undefined) return Number(`${sign}1`) * (60 * Number(hours) + Number(minutes));
  const east = timeZoneOffsetHours[zone];
  return east === undefined ? undefined : 60 * east;
}

/** The name of a zone at a date, such as `Central Standard Time`; by default this computer's. */
function findZoneName(date: Date, timeZone?: string): string {
  return date.toLocaleDateString("en-US", { timeZoneName: "long", timeZone }).replace(/.*, /, "");
}

/**
 * Returns the minutes east of UTC. An ambiguous abbreviation must be this computer's own zone.
 * @param mayMeanSummerTime systemd and people take CET, EET and WET for zones with summer time,
 * and PostgreSQL for fixed offsets. Only `date`'s form, with the month's name, leaves no doubt
 */
export function parseTimeZone(
  zone: string,
  date: Date,
  mayMeanSummerTime: boolean,
): number | TimestampProblem {
  if (zone === "") return { rule: "the time zone is missing", isZoneUnknown: true };
  const [first = "", second = first] = zone.split(" ");
  const minutes = findOffsetMinutes(first);
  if ((findOffsetMinutes(second) ?? minutes) !== minutes) {
    return { rule: `${first} contradicts ${second}` };
  }
  const ownZone = findZoneName(date);
  if (mayMeanSummerTime && /^[CEW]ET$/.test(zone)) {
    const name = findZoneName(date, zone);
    if (name.includes("Summer") && ownZone !== name.replace("Summer", "Standard")) {
      return { rule: `${zone} could mean summer time on that day`, isZoneUnknown: true };
    }
  }
  const [, region = ""] = /^(\w+) (?:Standard|Daylight) Time$/.exec(ownZone) ?? [];
  const isAmbiguous = Object.keys(timeZoneOffsetHours).some((name) => name.endsWith(` ${zone}`));
  return (
    minutes ??
    findOffsetMinutes(`${region} ${zone}`) ?? {
      rule: `${zone} is unknown or ambiguous`,
      isZoneUnknown: !isAmbiguous,
    }
  );
}
