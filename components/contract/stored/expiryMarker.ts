/**
 * The key of the object that says when a client's certificate expires:
 * `certificates/<day>/<name>[/replaces/<day>_<day>…[/remind/<days>]]`. The facts are in the key,
 * because members and viewers only list these objects. Agents up to 0.2 read only the first day.
 */

import { bucketKeys } from "../names/storage.ts";

export interface ExpiryMarker {
  /** `operator`, `consumer-<client>` or `gateway-<user>`. */
  readonly name: string;
  /** The UTC day on which the certificate expires, as YYYY-MM-DD. */
  readonly day: string;
  /** The same for the certificates that it has replaced, and that nobody has revoked. */
  readonly replacedDays: readonly string[];
  /** The alarm's threshold in days; undefined if the replaced certificates get no reminder. */
  readonly remindWithinDays: number | undefined;
}

/** An S3 key has at most 1024 bytes, so a longer list loses its middle. */
const maxDaysAtEachEnd = 35;

export function formatUtcDay(time: string | number): string {
  return new Date(time).toISOString().slice(0, 10);
}

export function formatExpiryMarker(marker: ExpiryMarker): string {
  const { name, day, replacedDays, remindWithinDays } = marker;
  const key = `${bucketKeys.certificates}${day}/${name}`;
  const days = [...new Set(replacedDays)]
    .sort()
    .filter((_, at, all) => at < maxDaysAtEachEnd || at >= all.length - maxDaysAtEachEnd);
  if (days.length === 0) return key;
  const reminder = remindWithinDays === undefined ? "" : `/remind/${remindWithinDays}`;
  return `${key}/replaces/${days.join("_")}${reminder}`;
}

/** Skips keys that are no markers, and whatever a newer release has appended to one. */
export function parseExpiryMarkers(keys: readonly string[]): ExpiryMarker[] {
  const isDay = (text: string): boolean => Number.isFinite(Date.parse(text));
  return keys.flatMap((key) => {
    const [day = "", name = "", ...rest] = key.slice(bucketKeys.certificates.length).split("/");
    if (!isDay(day)) return [];
    const [, days = "", within] =
      /^replaces\/([\d_-]+)(?:\/remind\/([\d.]+))?/.exec(rest.join("/")) ?? [];
    const remindWithinDays = within === undefined ? undefined : Number(within);
    return { name, day, replacedDays: days.split("_").filter(isDay), remindWithinDays };
  });
}
