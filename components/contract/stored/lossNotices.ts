/**
 * Notices of automatic steps that may have lost acknowledged writes. A member stores them beside its
 * events. Members may list events but not read them, so the key alone says whether a notice counts.
 */

import { z } from "zod";

import { memberNamePattern } from "../names/memberName.ts";
import { bucketKeys } from "../names/storage.ts";

/** How long a notice raises the alarm, and how long `status` shows it. */
export const lossNoticeLifetimeMs = { alarm: 3_600_000, status: 7 * 86_400_000 } as const;

/** A notice's content. It never contains clients' keys or values. */
export const lossNoticeSchema = z.object({
  /** Text for people: what happened. */
  what: z.string().max(2000),
  /** The copy that the cluster recovered from, or the volume that keeps a diverged member's copy. */
  copy: z.string().max(2000),
  /** Text for people: which writes may be missing. */
  missing: z.string().max(2000),
});

export type LossNotice = z.infer<typeof lossNoticeSchema>;

/** What the key of a notice says. */
export interface LossNoticeId {
  /** The member that took the step. */
  readonly member: string;
  /** Unix time in milliseconds, by that member's clock. */
  readonly at: number;
  /** The generation that the recovery begins, or in which the member diverged. */
  readonly generation: number;
  /** The key of a recovery's source snapshot; absent for a diverged member. */
  readonly source?: string | undefined;
  /** Set if etcd has found that a compaction deleted live keys. */
  readonly hasVanishedKeys?: boolean | undefined;
  /** Set if the generation's source has values that the backups and the log archive contradict. */
  readonly hasDamagedValues?: boolean | undefined;
}

/** The fields of the cluster record that show which proposed recoveries took place. */
export interface GenerationSources {
  readonly generation: number;
  readonly source: { readonly kind: string; readonly key?: string | undefined };
  readonly earlierSources?: readonly { readonly key: string }[] | undefined;
}

/** The start of the keys of a member's notices at a given time. Keys sort by time. */
export function buildLossNoticePrefix(member: string, at: number): string {
  return `${bucketKeys.lossNotices(member)}${String(at).padStart(14, "0")}`;
}

export function buildLossNoticeKey(id: LossNoticeId): string {
  return `${buildLossNoticePrefix(id.member, id.at)}-g${id.generation}-${nameLossStep(id)}.json`;
}

function nameLossStep({ source, hasVanishedKeys, hasDamagedValues }: LossNoticeId): string {
  if (source !== undefined) return source.slice(bucketKeys.source("").length);
  if (hasVanishedKeys === true) return "vanished";
  return hasDamagedValues === true ? "damaged" : "diverged";
}

const lossNoticeKeyPattern = new RegExp(
  String.raw`^events/(${memberNamePattern})/\.losses/(\d{14})-g([1-9]\d{0,8})-(?:(diverged|vanished|damaged)|([0-9a-f]{64}))\.json$`,
);

function parseLossNoticeKey(key: string): LossNoticeId | undefined {
  const [, member, at, generation, step, digits] = lossNoticeKeyPattern.exec(key) ?? [];
  if (member === undefined) return undefined;
  const source = digits === undefined ? {} : { source: bucketKeys.source(digits) };
  return {
    member,
    at: Number(at),
    generation: Number(generation),
    ...source,
    ...(step === "vanished" && { hasVanishedKeys: true }),
    ...(step === "damaged" && { hasDamagedValues: true }),
  };
}

/** Whether a notice is younger than `lifetimeMs`. Its writer's clock may be up to an hour ahead. */
export function isLossRecent(at: number, now: number, lifetimeMs: number): boolean {
  return now - at < lifetimeMs && at - now < lossNoticeLifetimeMs.alarm;
}

function findGenerationSource(record: GenerationSources, generation: number): string | undefined {
  // Once a generation has begun from a snapshot, all later ones do, so count from the newest.
  const newestFirst = [record.source, ...[...(record.earlierSources ?? [])].reverse()];
  return newestFirst[record.generation - generation]?.key;
}

/**
 * Selects the recent notices of steps that took place, newest first. A recovery's notice is written
 * before the record, so that no crash can separate them; it counts only if the record names its
 * source. Several members may propose the same source, and only the last one's notice is selected.
 */
export function selectLossNotices(
  keys: readonly string[],
  record: GenerationSources,
  now: number,
  lifetimeMs: number,
): LossNoticeId[] {
  const recovered = new Set<number>();
  return keys
    .flatMap((key) => parseLossNoticeKey(key) ?? [])
    .filter(({ at }) => isLossRecent(at, now, lifetimeMs))
    .sort((a, b) => b.at - a.at)
    .filter(({ generation, source }) => {
      if (source === undefined) return true;
      if (source !== findGenerationSource(record, generation) || recovered.has(generation)) {
        return false;
      }
      recovered.add(generation);
      return true;
    });
}
