/**
 * The results of the last upkeep run, under /run, for `status` and to save work in the next run.
 * Safety does not depend on them, and a reboot removes them.
 */

import { z } from "zod";

import { unmanagedUsersSchema } from "../../../components/contract/api/agentResponses.ts";
import { readFileIfExists, writeFileDurably } from "../adapters/os/files.ts";
import { etcdCountersSchema } from "../adapters/etcd/metrics.ts";
import { paths } from "../adapters/os/paths.ts";
import { backupAttemptSchema, logGrowthSchema } from "../decisions/backup/backupSchedule.ts";
import { drillResultSchema } from "../decisions/backup/drill.ts";
import { drillTimesSchema } from "../decisions/backup/proof.ts";
import { thinningInputsSchema } from "../decisions/backup/thinning.ts";
import { oversizedFilesSchema } from "../decisions/space/defragment.ts";
import { backupCopyStateSchema } from "./backupCopy.ts";
import { dataLossStateSchema } from "./dataLoss.ts";

const epochMsSchema = z.int().min(0);
const messageSchema = z.string().max(2000);

export const keepDaysSchema = z.int().min(1);

const upkeepStateSchema = z.object({
  schema: z.literal(1),
  /** When the last run ended, milliseconds since 1970. */
  at: epochMsSchema,
  /** Whether this member is the leader, and since when, as far as this machine has seen. */
  leads: z.boolean().optional(),
  since: epochMsSchema.optional(),
  /** etcd's counters when metrics were last sent to CloudWatch. */
  counters: etcdCountersSchema.optional(),
  /** What failed, by task. */
  problems: z.record(z.string(), messageSchema),
  /** The newest backup of each member that was ever listed. */
  newestSeen: z.record(z.string(), z.string()),
  /** `backup.keepDays`, as the last run has read it. */
  keepDays: keepDaysSchema.optional(),
  /** The inputs with which this member's backups were last thinned out. */
  thinned: thinningInputsSchema.optional(),
  /** This member's log is marked for expiry up to this backup. */
  journalMarkedUpTo: z.string().optional(),
  /** The sources are marked for expiry as far as this backup allows. */
  sourcesMarkedUpTo: z.string().optional(),
  /** The newest backup of any member. */
  newest: z.object({ key: z.string(), takenAt: epochMsSchema }).optional(),
  /** How far the copy in the second region has come; absent if there is none. */
  copy: backupCopyStateSchema.optional(),
  /** The last proven backup that was seen to have reached the copies. */
  copiedProof: z.string().optional(),
  /** The recent steps that may have lost acknowledged writes. */
  dataLoss: dataLossStateSchema.optional(),
  /** How much raft log was written since the newest backup. */
  logGrowth: logGrowthSchema.optional(),
  /** The last backup that upkeep took on this machine. */
  own: z.object({ at: epochMsSchema, generation: z.number() }).optional(),
  lastAttempt: backupAttemptSchema.optional(),
  /** Why the last look could not tell what is due, if so. */
  lookProblem: messageSchema.optional(),
  /** Says why the newest backup has passed neither its check nor a drill here, if so. */
  unproven: messageSchema.optional(),
  /** The last restore drill on this machine: its summary for `status`, and its full result. */
  drill: z
    .object({ at: epochMsSchema, ok: z.boolean(), by: z.string(), said: messageSchema })
    .optional(),
  drilled: drillResultSchema.optional(),
  drillTimes: drillTimesSchema.optional(),
  /** The last defragmentation by this member. */
  defragmentation: z.object({ at: epochMsSchema, said: messageSchema }).optional(),
  defragmentedAt: z.record(z.string(), epochMsSchema),
  /** The term in which this member leads, and when this machine first saw it. */
  lead: z.object({ term: z.string(), since: epochMsSchema }).optional(),
  oversized: oversizedFilesSchema.optional(),
  /** The access settings' hash, etcd's auth revision and its cluster id at the last sync. */
  access: z
    .object({
      desired: z.string(),
      revision: z.string(),
      clusterId: z.string().optional(),
      ...unmanagedUsersSchema.shape,
    })
    .optional(),
});

export type UpkeepState = z.infer<typeof upkeepStateSchema>;

/** The state before the first run, and in place of one that cannot be read. */
const emptyUpkeepState: UpkeepState = {
  schema: 1,
  at: 0,
  problems: {},
  newestSeen: {},
  defragmentedAt: {},
};

/** Returns `fallback` for a file that is missing or damaged. */
export async function readStateFile<T>(
  file: string,
  schema: z.ZodType<T>,
  fallback: T,
): Promise<T> {
  try {
    return schema.parse(JSON.parse((await readFileIfExists(file)) ?? "null"));
  } catch {
    return fallback;
  }
}

export async function readUpkeepState(): Promise<UpkeepState> {
  return readStateFile(paths.upkeepState, upkeepStateSchema, emptyUpkeepState);
}

export async function writeUpkeepState(state: UpkeepState): Promise<void> {
  await writeFileDurably(paths.upkeepState, `${JSON.stringify(state)}\n`, { mode: 0o644 });
}

const noSpaceStateSchema = z.object({
  /** The defragmentation with which this member last cleared NOSPACE. */
  defragmentation: upkeepStateSchema.shape.defragmentation,
  /** When this member last tried to clear NOSPACE. */
  curedAt: epochMsSchema.optional(),
  /** Why NOSPACE is still raised, and how many attempts to clear it have failed. */
  problem: messageSchema.optional(),
  failedCures: z.int().min(0).optional(),
});

/**
 * The results of clearing NOSPACE. They have a file of their own, because upkeep may run at the
 * same time.
 */
export type NoSpaceClearingState = z.infer<typeof noSpaceStateSchema>;

export async function readNoSpaceState(): Promise<NoSpaceClearingState> {
  return readStateFile(paths.noSpaceState, noSpaceStateSchema, {});
}

/** Merges a change into the stored NOSPACE state; writes the file only if it differs. */
export async function updateNoSpaceState(
  change: (before: NoSpaceClearingState) => NoSpaceClearingState,
): Promise<void> {
  const before = await readNoSpaceState();
  const after = JSON.stringify({ ...before, ...change(before) });
  if (after !== JSON.stringify(before)) {
    await writeFileDurably(paths.noSpaceState, `${after}\n`, { mode: 0o644 });
  }
}
