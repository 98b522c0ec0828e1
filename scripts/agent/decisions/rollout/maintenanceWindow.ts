/** Decides whether the maintenance window is open. */

import type { MaintenanceWindow } from "../../../../components/contract/stored/memberConfig.ts";
import { dayMs } from "../../../../components/contract/util/dayMs.ts";

const minuteMs = 60_000;

/**
 * When the window opened, in milliseconds since 1970; undefined while it is closed. A cluster
 * without a window is always open to maintenance.
 */
export function findWindowStart(
  window: MaintenanceWindow | undefined,
  now: number,
): number | undefined {
  if (window === undefined) return 0;
  // The latest start, which is yesterday's after midnight.
  const start = now - ((now - window.startMinute * minuteMs) % dayMs);
  const isOpen =
    window.days.includes(new Date(start).getUTCDay()) && now < start + window.minutes * minuteMs;
  return isOpen ? start : undefined;
}
