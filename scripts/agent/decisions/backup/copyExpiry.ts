/** Decides when the copies of the keys that releases up to 0.5.0 kept for ever may expire. */

import { dayMs } from "../../../../components/contract/util/dayMs.ts";
import type { DrillTimes } from "./proof.ts";

/** Half the age at which a source may be tagged, so that no generation begins with a tagged one. */
export const maxPreparedSourceAgeMs = dayMs / 2;

/**
 * Whether `keepDays` have passed since this member first ran a release that lets such copies
 * expire. S3 counts from an object's creation, so an earlier tag would delete old ones overnight.
 */
export function hasUpgradeGraceEnded(
  keepDays: number | undefined,
  times: DrillTimes | undefined,
  now: number,
): boolean {
  return keepDays !== undefined && now - (times?.upgradedAt ?? now) >= keepDays * dayMs;
}

/** An object's key, and when it was stored by S3's clock, in milliseconds since 1970. */
export interface DatedObject {
  readonly key: string;
  readonly storedAt?: number | undefined;
}

/**
 * Selects the sources that may expire: those stored over a day before a proven backup of the
 * current generation. Until it has such a backup, a generation's source is its only base. A later
 * source may be one that a restore has prepared for the next generation.
 */
export function selectExpirableSources(
  sources: readonly DatedObject[],
  { storedAt: provenAt = 0 }: DatedObject,
): string[] {
  return sources
    .filter(({ storedAt = provenAt }) => provenAt - storedAt > dayMs)
    .map(({ key }) => key);
}
