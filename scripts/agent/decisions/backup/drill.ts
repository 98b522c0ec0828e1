/** Decides when a restore drill is due, and evaluates its result. */

import { z } from "zod";

import type { BackupInfo } from "../../cluster/backupKey.ts";
import type { KeyCountAndHash } from "../../cluster/memberList.ts";
import { computeEtcdBudgetMiB } from "../../../../components/contract/limits/memory.ts";

const epochMsSchema = z.int().min(0);

const comparisonSchema = z.enum(["live", "recorded", "revision"]);

const logDrillResultSchema = z.discriminatedUnion("kind", [
  z.strictObject({
    kind: z.literal("restored"),
    revision: z.int(),
    isCompared: z.boolean(),
    provesBackup: z.boolean().optional(),
  }),
  z.strictObject({ kind: z.enum(["bad", "untried"]), reason: z.string().max(1000) }),
]);

/** How the drill of the archived log went. `untried` does not mean that the log is bad. */
export type LogDrillResult = z.infer<typeof logDrillResultSchema>;

export const drillResultSchema = z.strictObject({
  /** When the drill ended, in milliseconds since 1970, and how long it took. */
  at: epochMsSchema,
  seconds: z.int().min(0),
  /** The cluster's generation at the time of the drill. */
  generation: z.int().min(1),
  /** The newest backup, and the one that passed the drill. They differ if the newest is damaged. */
  newest: z.string().max(200),
  proven: z.string().max(200).optional(),
  /**
   * What the restored data was compared with: the live cluster, the hash recorded when the backup
   * was taken, or only its revision.
   */
  against: comparisonSchema.optional(),
  /** A backup of this member that was restored too, because the newest one gave no proof. */
  own: z.strictObject({ proven: z.string().max(200), against: comparisonSchema }).optional(),
  /** Absent if there is no log after the backup, or the backup failed. */
  log: logDrillResultSchema.optional(),
  /** When a backup last passed a drill, with its log. */
  provenAt: epochMsSchema.optional(),
  corrupt: z
    .array(z.strictObject({ key: z.string().max(200), reason: z.string().max(500) }))
    .max(8),
});

export type DrillResult = z.infer<typeof drillResultSchema>;

/** Whether the newest backup itself passed, and no fault was found in the log or in this member. */
export function hasDrillPassed({ newest, proven, log, corrupt }: DrillResult): boolean {
  return newest === proven && corrupt.length === 0 && log?.kind !== "bad";
}

/**
 * Merges the log drill's result into the backup drill's. The backup stays proven either way,
 * because only older data expires. The drill passes only if the log does, so a log that can never
 * be tested raises the drill age alarm.
 */
export function mergeLogDrillResult(
  backup: DrillResult,
  log: LogDrillResult | undefined,
  last: DrillResult | undefined,
): DrillResult {
  if (log === undefined) return backup;
  if (log.kind === "restored") {
    // The cluster has often compacted since the backup. Then only replaying the log can prove that
    // the backup matches the live data.
    return { ...backup, log, ...(log.provesBackup === true ? { against: "live" } : {}) };
  }
  const staysBad =
    log.kind === "untried" && last?.log?.kind === "bad" && last.proven === backup.proven;
  return { ...backup, log: staysBad ? last.log : log, provenAt: last?.provenAt };
}

type ExpectedKeys = readonly ["live" | "recorded", KeyCountAndHash | undefined];

interface KeyComparison {
  readonly against: z.infer<typeof comparisonSchema>;
  readonly problem?: string;
}

/**
 * Compares the restored data with the live cluster, or with what was recorded when the backup was
 * taken. A hash covers the history since the last compaction, so only hashes with the same
 * compaction revision can be compared. The first expectation that has it decides.
 */
export function compareRestoredKeys(
  restored: KeyCountAndHash,
  expectations: readonly ExpectedKeys[],
): KeyComparison {
  for (const [against, expected] of expectations) {
    if (expected?.compactRevision === restored.compactRevision) {
      // Without a live key, etcd's hash also depends on the rows that a compaction deletes.
      if (expected.keys + restored.keys === 0 && expected.hash !== restored.hash) continue;
      const problems = [
        ...(expected.keys === restored.keys
          ? []
          : [`it has ${restored.keys} keys instead of ${expected.keys}`]),
        ...(expected.hash === restored.hash
          ? []
          : [`its keys have the hash ${restored.hash} instead of ${expected.hash}`]),
      ];
      return problems.length === 0
        ? { against }
        : { against, problem: `restored, ${problems.join(", and ")}` };
    }
  }
  return { against: "revision" };
}

/** Judges a backup by its hashes after several compactions. No match makes up for a mismatch. */
export function compareRestoredHashes(
  hashes: readonly KeyCountAndHash[],
  expectations: readonly ExpectedKeys[],
): KeyComparison & { readonly restored?: KeyCountAndHash } {
  const results = hashes
    .map((restored) => ({ ...compareRestoredKeys(restored, expectations), restored }))
    .filter(({ against }) => against !== "revision");
  const mismatches = results.filter(({ problem }) => problem !== undefined);
  return (
    // A majority can outvote a live mismatch, so one with the recorded hash comes first.
    mismatches.find(({ against }) => against === "recorded") ??
    mismatches[0] ??
    results.find(({ against }) => against === "live") ??
    results[0] ?? { against: "revision" }
  );
}

/**
 * Drill interval for a member that stays leader; followers drill more often. A member's backups and
 * archived log expire only after its own drill.
 */
export const leaderDrillIntervalHours = 72;

export interface DrillScheduleFacts {
  /**
   * Whether this member runs drills: every follower does, and a leader without followers. A member
   * does not rely on another one's result.
   */
  readonly isOurs: boolean;
  readonly generation: number | undefined;
  readonly newest: BackupInfo | undefined;
  /** The last drill on this machine. */
  readonly last: DrillResult | undefined;
  readonly everyHours: number;
  readonly now: number;
}

const hourMs = 3_600_000;

/**
 * Shortens the interval by up to a twelfth, or drills would keep their distance from the backups,
 * and never replay a long log. The last drill's milliseconds serve as the random number.
 */
function jitterDrillInterval(everyHours: number, { at }: DrillResult): number {
  return everyHours * hourMs * (1 - (at % 997) / 997 / 12);
}

export function isDrillDue(situation: DrillScheduleFacts): boolean {
  const { isOurs, generation, newest, last, everyHours, now } = situation;
  if (!isOurs || generation === undefined || newest === undefined) {
    return false;
  }
  if (last === undefined || last.generation !== generation) {
    // A new generation can be drilled only once it has a backup of its own.
    return newest.rank.generation === generation;
  }
  const age = now - last.at;
  if (age < 0 || age >= jitterDrillInterval(everyHours, last)) {
    return true;
  }
  // Test the next backup soon after a failed drill, or if the log could not be tested.
  const isOpen =
    last.log?.kind === "untried" || (!hasDrillPassed(last) && newest.key !== last.newest);
  return isOpen && age >= Math.min(1, everyHours) * hourMs;
}

/** Data that cannot stay in the page cache would keep a drill reading page by page for hours. */
export function checkDrillMemory(dataBytes: number, machineMiB: number): string | undefined {
  const dataMiB = Math.round(dataBytes / 2 ** 20);
  const budgetMiB = Math.round(computeEtcdBudgetMiB(machineMiB));
  return dataMiB > budgetMiB
    ? `${dataMiB} MiB of data do not fit in the ${budgetMiB} MiB of memory that a drill can use: set a larger instanceType`
    : undefined;
}

const drillComparisonLabels = {
  live: "the live cluster",
  recorded: "the hash recorded with it",
  revision: "its revision, and no hash could be compared",
} as const;

/** Formats a drill's result for `etcd-cluster status`. */
export function formatDrillResult(result: DrillResult): { at: number; ok: boolean; said: string } {
  const { at, proven, against, seconds, corrupt, log, own } = result;
  const good =
    proven === undefined
      ? "no backup could be restored"
      : `${proven} was restored; it matches ${drillComparisonLabels[against ?? "revision"]} (${seconds} s)`;
  const second = own
    ? `; ${own.proven} was restored too; it matches ${drillComparisonLabels[own.against]}`
    : "";
  const bad = corrupt.map(({ key, reason }) => `; ${key} is not good: ${reason}`).join("");
  return {
    at,
    ok: hasDrillPassed(result),
    said: `${good}${bad}${formatLogDrillResult(log)}${second}`.slice(0, 2000),
  };
}

function formatLogDrillResult(log: LogDrillResult | undefined): string {
  if (log === undefined) return "";
  if (log.kind === "restored") {
    const how = log.isCompared ? "and matches the live cluster" : "but could not be compared";
    return `; the log after it was restored up to revision ${log.revision}, ${how}`;
  }
  return `; the log after it ${log.kind === "bad" ? "is not good" : "could not be tried"}: ${log.reason}`;
}
