/** Counts the backups that the bucket holds under the agents' retention and the bucket's lifecycle. */

import type { Backup } from "../../../scripts/agent/cluster/backupKey.ts";
import { expendable } from "../../../scripts/agent/decisions/thinning.ts";
import type { Counted } from "../../../scripts/build/costs/count.ts";

/** When a member backs up and drills. */
export interface Habit {
  readonly backupsPerDay: number;
  readonly drillEveryHours: number;
  readonly keepLast: number;
}

/** The bucket's rules. */
export type Lifecycle = Pick<Counted, "keepDays" | "markedDays" | "thinnedDays">;

const dayMs = 86_400_000;

/**
 * One member's backups and old versions of them, on average between two drills, once nothing changes any more. Day by day, because the
 * lifecycle acts at midnight; S3 counts days from the midnight that follows.
 */
export function copiesOf(
  { backupsPerDay, drillEveryHours, keepLast }: Habit,
  { keepDays, markedDays, thinnedDays }: Lifecycle,
): number {
  const period = Math.max(1, Math.round(drillEveryHours / 24));
  const settled =
    period * Math.ceil((keepDays + markedDays + keepLast / backupsPerDay) / period + 2);
  let backups: Backup[] = [];
  let versions: number[] = [];
  let proven = { generation: 1, term: 1, index: 0 };
  let total = 0;
  for (let day = 1, index = 0; day <= settled + period; day += 1) {
    for (; index < day * backupsPerDay; index += 1) {
      const rank = { generation: 1, term: 1, index };
      const takenAt = (index / backupsPerDay) * dayMs;
      const key = String(index).padStart(9, "0");
      backups.push({ key, member: "m1", rank, revision: index, takenAt, sha256: "" });
    }
    if (day % period === 0) proven = { ...proven, index: index - 1 };
    const newest = backups.at(-1)?.key ?? "";
    const tags = new Map(
      expendable(backups, { newest, proven, keepLast }).map(({ key, tag }) => [key, tag.value]),
    );
    backups = backups.filter(({ key, takenAt }) => {
      const tag = tags.get(key);
      const isYoung = day * dayMs - takenAt < (keepDays + 1) * dayMs;
      if (tag === undefined || (tag === "yes" && isYoung)) return true;
      versions.push(day + 1 + (tag === "yes" ? markedDays : thinnedDays));
      return false;
    });
    versions = versions.filter((end) => end > day);
    // On average, half of the next day's backups exist before the next midnight.
    if (day > settled) total += backups.length + versions.length + backupsPerDay / 2;
  }
  return Math.round(total / period);
}
