/**
 * Schemas for past keys and key changes, in the responses of the agent's `keys`, `history` and
 * `moment` commands.
 */

import { z } from "zod";

import { describeReplayMismatch, replayMismatchSchema } from "./replayMismatch.ts";

/** Maximum number of keys, and total bytes of keys and values, in one response. */
export const keysResponseLimits = { keys: 100_000, bytes: 32 * 2 ** 20 } as const;

const base64Schema = z.string().regex(/^[A-Za-z0-9+/]*={0,2}$/);
const leaseIdSchema = z.string().regex(/^-?\d{1,19}$/);

/** A put or delete of one key. Times are Unix milliseconds, by the leader's clock. */
export const keyHistoryEntrySchema = z.object({
  revision: z.int(),
  /** When the change was known to be committed. */
  at: z.int(),
  /** Set if the change may be over two seconds older than `at`, because its upload came later. */
  earliestAt: z.int().optional(),
  /** Set if several requests could have made the change; `at` is then the time of the earliest. */
  latestAt: z.int().optional(),
  user: z.string().optional(),
  kind: z.enum(["put", "delete"]),
  cause: z.enum(["leaseExpired", "leaseRevoked"]).optional(),
  key: z.string(),
  value: z.string().optional(),
  /** How many keys under the prefix the request changed, if more than one. */
  keyCount: z.int().optional(),
});

export type KeyHistoryEntry = z.infer<typeof keyHistoryEntrySchema>;

/**
 * The last change before a restore point and the first change after it, within the log that was
 * read. Keys are in base64.
 */
export const restorePointBoundarySchema = z.object({
  lastKept: keyHistoryEntrySchema.optional(),
  firstUndone: keyHistoryEntrySchema.optional(),
});

export type RestorePointBoundary = z.infer<typeof restorePointBoundarySchema>;

/** A difference between the replay and the cluster that may have begun before a restore point. */
const pointMismatchSchema = replayMismatchSchema.extend({
  /** The last revision at which the two were seen to be the same. */
  agreedRevision: z.int(),
});

export type PointMismatch = z.infer<typeof pointMismatchSchema>;

export function describePointMismatch(mismatch: PointMismatch): string {
  const { agreedRevision } = mismatch;
  return `${describeReplayMismatch(mismatch)}, so the keys after revision ${agreedRevision} may be wrong: choose --before-revision ${agreedRevision + 1} or earlier, or a point after the next backup`;
}

/**
 * The `keys` response. Keys and values are base64, in etcd's key order. A lease id is decimal; `0`
 * means no lease.
 */
export const keysResponseSchema = z.object({
  generation: z.int(),
  revision: z.int(),
  keys: z
    .array(
      z.object({
        key: base64Schema,
        value: base64Schema,
        lease: leaseIdSchema,
        createRevision: z.int().optional(),
      }),
    )
    .max(keysResponseLimits.keys),
  boundary: restorePointBoundarySchema.optional(),
  mismatch: pointMismatchSchema.optional(),
  // The agent sets the remaining fields only when called with `--plan`.
  /** Whether the running generation has a backup, from which its log can be replayed. */
  hasBackup: z.boolean().optional(),
  maxRequestBytes: z.int().optional(),
});
