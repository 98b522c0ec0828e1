/** The schema of the agent's `usage` response. Keys and prefixes are in base64. */

import { z } from "zod";

/** The most prefixes and keys that one response lists. */
export const usageResponseLimits = { prefixes: 1000, keys: 10 } as const;

/** Bytes are those of keys and values, without etcd's overhead. */
const usageCountsSchema = z.object({
  keys: z.int(),
  liveBytes: z.int(),
  /** Overwritten and deleted revisions, and tombstones, that are not compacted yet. */
  oldBytes: z.int(),
  /** Puts and deletes since the last compaction. */
  writes: z.int(),
});

export type UsageCounts = z.infer<typeof usageCountsSchema>;

export const usageResponseSchema = z.object({
  revision: z.int(),
  /** 0 if etcd has never compacted. */
  compactRevision: z.int(),
  /** Less than requested if that depth has too many prefixes to count. */
  depth: z.int(),
  total: usageCountsSchema,
  /** All leases, whatever the prefix. The command refuses an agent that omits them. */
  leases: z.object({ count: z.int(), bytes: z.int() }).optional(),
  /** The largest prefixes first. Each key counts in one of them only. */
  prefixes: z
    .array(
      usageCountsSchema.extend({
        prefix: z.base64(),
        /** Whether only the keys without a further slash count here. */
        direct: z.boolean(),
      }),
    )
    .max(usageResponseLimits.prefixes),
  /** The number of smaller prefixes that are not listed. */
  omitted: z.int(),
  largestKeys: z.array(z.object({ key: z.base64(), bytes: z.int() })).max(usageResponseLimits.keys),
});

export type KeyspaceUsage = z.infer<typeof usageResponseSchema>;
