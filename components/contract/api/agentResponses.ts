/**
 * Schemas for the JSON responses of the agent's commands. Callers parse every response, because the
 * machine may be compromised or run another release. New fields must be optional, and a field stays
 * for as long as the previous minor release's command needs it.
 */

import { z } from "zod";

import { databaseFileSummarySchema } from "./migrationData.ts";

import { memberNamePattern } from "../names/memberName.ts";
import { restorePointBoundarySchema, keyHistoryEntrySchema } from "./pastKeys.ts";
import { replayMismatchSchema } from "./replayMismatch.ts";

/**
 * A name, id or version reported by a machine. It is safe to paste into a shell: no special
 * characters, no leading dash.
 */
const shellSafeWordSchema = z.string().regex(/^\w[\w./-]{0,199}$/);

const countSchema = z.union([z.number(), z.string().regex(/^\d+$/).transform(Number)]);
const etcdIdSchema = z.string().regex(/^[0-9a-f]{1,16}$/);
const logPositionSchema = z.object({ generation: z.int(), term: z.int(), index: z.int() });

/**
 * The `verify` response is validated strictly, because it ends up in Pulumi's state and outputs.
 */
export const verifyResponseSchema = z.object({
  name: z.string(),
  id: etcdIdSchema,
  clusterId: etcdIdSchema,
  role: z.enum(["leader", "follower"]),
  version: z.string().regex(/^[0-9.]{1,20}$/),
  revision: countSchema,
  dbSizeBytes: countSchema,
  checkedAt: z.iso.datetime(),
});

const defragResultSchema = z.object({ at: z.number(), said: z.string() });

export const unmanagedUsersSchema = z.object({
  /** The first etcd users that were made by hand or got roles by hand, each with those roles. */
  unmanagedUsers: z.array(z.object({ name: z.string(), roles: z.array(z.string()) })).optional(),
  /** How many more there are. */
  omittedUserCount: z.number().optional(),
});

const etcdCrashLoopSchema = z.object({
  /** Crashes since etcd last stayed up for ten minutes. */
  count: z.int(),
  /** Text for people: etcd's fatal line without clients' data, or how its process ended. */
  cause: z.string(),
  /** Whether etcd was applying an entry of its log. */
  isApplying: z.boolean(),
});

export type EtcdCrashLoop = z.infer<typeof etcdCrashLoopSchema>;

const connectionsAtLimitSchema = z.object({
  /** Connections to the member's client port, with those that wait to be accepted. */
  count: z.int(),
  /** The remote addresses that hold the most, in descending order. */
  topAddresses: z.array(z.object({ address: shellSafeWordSchema, count: z.int() })),
});

export type ConnectionsAtLimit = z.infer<typeof connectionsAtLimitSchema>;

/** The `status` response. Every field is optional, because the agent reports only what it knows. */
export const statusResponseSchema = z.object({
  /** Age of these facts, if the agent was too busy to collect new ones. */
  ageMs: z.number().optional(),
  instanceId: shellSafeWordSchema.optional(),
  /** The data volume in use, which may differ from the configured volume. */
  volumeId: z.string().optional(),
  memberId: shellSafeWordSchema.optional(),
  clusterId: shellSafeWordSchema.optional(),
  role: z.enum(["leader", "follower", "learner", "no leader"]).optional(),
  version: shellSafeWordSchema.optional(),
  revision: z.number().optional(),
  dbSizeBytes: z.number().optional(),
  quotaBytes: z.number().optional(),
  /** Free space on the data volume. */
  freeBytes: z.number().optional(),
  /** systemd's state of etcd.service. */
  service: shellSafeWordSchema.optional(),
  isDefragmenting: z.boolean().optional(),
  isCertificateExpired: z.boolean().optional(),
  /** Memory was nearly used up within the last minute, or since etcd was last up. */
  isMemoryLow: z.boolean().optional(),
  isRootDiskFull: z.boolean().optional(),
  /** The next machine is known not to start; `notice` says why. */
  hasNoSuccessor: z.boolean().optional(),
  /** Present if the root-disk watch has started in this boot, and so should serve its heartbeats. */
  rootDiskWatch: z
    .object({
      isListening: z.boolean(),
      /** The other voters whose heartbeat port this member cannot reach, for whatever reason. */
      unreachableMembers: z.array(z.string()),
    })
    .optional(),
  /** The agent's unit does not run, so `agent` is its state from before that. */
  isAgentStopped: z.boolean().optional(),
  /** `healthy`, or the reason why the member is unhealthy; null in a saved status. */
  health: z.string().nullish(),
  /** etcd may or may not serve, and `health` says why the agent cannot tell. */
  isHealthUnknown: z.boolean().optional(),
  /**
   * Present if etcd accepts no new connection. `health` ignores that, because the command of an
   * earlier release would take it for a lost quorum.
   */
  connectionLimit: connectionsAtLimitSchema.optional(),
  /** The agent keeps clients away until etcd enforces access control. `health` ignores that too. */
  areClientsBlocked: z.boolean().optional(),
  /** Why etcd's program cannot be executed. */
  etcdFailure: z.string().optional(),
  crashLoop: etcdCrashLoopSchema.optional(),
  /** etcd's member list: confirmed by a quorum if the member has one, and otherwise its own. */
  etcdMembers: z
    .array(
      z.object({
        id: etcdIdSchema,
        name: z.string(),
        peerUrls: z.array(z.string()),
        isLearner: z.boolean(),
      }),
    )
    .optional(),
  /** The facts that could not be read, each with the reason. */
  unknown: z.record(shellSafeWordSchema, z.string()).optional(),
  /** The agent's last report of what it is doing. */
  agent: z
    .object({
      state: shellSafeWordSchema,
      wait: z.string().optional(),
      reason: z.string().optional(),
    })
    .optional(),
  /** Text for people: a pending AWS notice, a reboot that is due, or a failed boot script. */
  notice: z.string().optional(),
  /** Folders on the volume whose keys differed from a majority's; absent if there are none. */
  divergedCopies: z.array(z.object({ folder: shellSafeWordSchema, at: z.number() })).optional(),
  /** Results of the last periodic maintenance run (backup, drill, defragmentation). */
  upkeep: z
    .object({
      at: z.number(),
      problems: z.record(shellSafeWordSchema, z.string()),
      newest: z.object({ key: shellSafeWordSchema, takenAt: z.number() }).optional(),
      /** Present with a second region. `copiedAt` is when the newest backup there was taken. */
      copy: z.object({ copiedAt: z.number().optional() }).optional(),
      drill: z
        .object({ at: z.number(), ok: z.boolean(), by: shellSafeWordSchema, said: z.string() })
        .optional(),
      /** From when this member last led, so only the leader's is current. */
      access: unmanagedUsersSchema.optional(),
      defragmentation: defragResultSchema.optional(),
    })
    .optional(),
});

export const backupResponseSchema = z.object({
  key: z.string().regex(new RegExp(`^backups/${memberNamePattern}/[0-9a-zA-Z.-]+$`)),
  member: z.string(),
  rank: logPositionSchema,
  revision: z.int(),
  takenAt: z.int(),
  sha256: z.string().regex(/^[0-9a-f]{64}$/),
});

/** The `replace` response names the instance that is about to be terminated. */
export const replaceResponseSchema = z.object({
  leaves: z.object({ instanceId: z.string().regex(/^i-[0-9a-f]+$/) }),
});

/** The `restart` response. If `refusal` is set, the agent changed nothing. */
export const restartResponseSchema = z.object({ refusal: z.string().optional() });

/** The `move-leader` response: the previous leader, or a refusal. */
export const moveLeaderResponseSchema = restartResponseSchema.extend({
  from: shellSafeWordSchema.optional(),
});

const dataCopySchema = logPositionSchema.extend({ damage: z.string().optional() });

/** The `restore` response: the state of the roll call, and the available copies of the data. */
export const restoreResponseSchema = z.object({
  cluster: shellSafeWordSchema,
  generation: z.number(),
  phase: shellSafeWordSchema,
  epoch: z.number(),
  attested: z.array(
    z.object({
      member: shellSafeWordSchema,
      data: dataCopySchema.optional(),
      setAside: z.array(dataCopySchema),
    }),
  ),
  unaccounted: z.array(shellSafeWordSchema),
  candidates: z.array(
    z.object({
      name: shellSafeWordSchema,
      rank: logPositionSchema,
      holder: shellSafeWordSchema.optional(),
      damage: z.string().optional(),
    }),
  ),
  chosen: z
    .object({ name: shellSafeWordSchema, holder: shellSafeWordSchema.optional() })
    .optional(),
  begun: z.number().optional(),
});

/** The `survey` response: one machine's view of the cluster before a restore. */
export const surveyResponseSchema = z.object({
  cluster: shellSafeWordSchema,
  generation: z.int(),
  roster: z.array(shellSafeWordSchema),
  hasQuorum: z.boolean(),
  /**
   * Whether a new generation has started and a majority has not yet restored its source snapshot.
   */
  isRestoring: z.boolean(),
  /** Members whose etcd accepts connections from this machine. */
  sees: z.array(shellSafeWordSchema),
  /** Whether this machine has its data volume, which it needs to answer a roll call. */
  canAttest: z.boolean(),
  /** The ids of etcd's members that the roster lacks, such as one that was added with etcdctl. */
  unexpected: z.array(shellSafeWordSchema).optional(),
  /** The last entry on this member's volume, and the index of the last one that it has applied. */
  log: logPositionSchema.extend({ applied: z.int() }).optional(),
  /** Whether etcd keeps crashing here, or a recovery has failed to replay this member's log. */
  isCrashing: z.boolean().optional(),
  /** Whether a recovery has stopped here, because its replay differs from what the cluster had. */
  isReplayWrong: z.boolean().optional(),
  etcdVersion: shellSafeWordSchema.optional(),
  /** Whether this member's etcd answers, and has the alarm of `migrate out`. */
  isMovedOut: z.boolean().optional(),
});

/**
 * The `prepare` response. `source` is absent if the running generation already started from the
 * requested data.
 */
export const prepareResponseSchema = z.object({
  source: z
    .object({ key: shellSafeWordSchema, sha256: z.string().regex(/^[0-9a-f]{64}$/) })
    .optional(),
  /** Says how the source differs from what the cluster had, if it is known to. */
  replayMismatch: z.string().optional(),
  /** Whether the source has the alarm of `migrate out`; absent if that was not examined. */
  isReadOnly: z.boolean().optional(),
});

/** The `cut-log` response. It is empty if etcd can apply the member's whole log. */
export const cutLogResponseSchema = prepareResponseSchema.extend({
  badEntry: z.object({ index: z.int(), lastIndex: z.int(), cause: z.string() }).optional(),
});

/**
 * The `move-in` response: the source snapshot, unless it exceeds the quota, and a summary of the
 * uploaded file, if any.
 */
export const moveInResponseSchema = prepareResponseSchema.extend({
  file: databaseFileSummarySchema.optional(),
  /** Index of the last raft entry that the source snapshot includes. Older agents omit it. */
  index: z.int().optional(),
});

/** The `switch` response: the new generation's number, absent if the members were only stopped. */
export const switchResponseSchema = z.object({ begun: z.int().optional() });

/** The `moment` response: a restore point's position in the log, and what a restore to it loses. */
export const restorePointResponseSchema = z.object({
  cluster: shellSafeWordSchema,
  copy: shellSafeWordSchema,
  upTo: z.int(),
  revision: z.int(),
  generation: z.int(),
  lost: z.object({
    revisions: z.int(),
    keys: z.int(),
    since: z.int().optional(),
    generations: z.int(),
    isMore: z.boolean(),
    entries: z.int().optional(),
  }),
  boundary: restorePointBoundarySchema.optional(),
  mismatch: replayMismatchSchema.optional(),
});

/** The `imported-moment` response: the restore point, or what has to be copied to find it. */
export const importedPointResponseSchema = z.object({
  point: restorePointResponseSchema.omit({ cluster: true }).optional(),
  needs: z.enum(["olderBackup", "moreLog"]).optional(),
});

export const historyResponseSchema = z.object({
  changes: z.array(keyHistoryEntrySchema),
  /**
   * Encoding of keys and values. If absent, they were decoded as UTF-8, which corrupts binary data.
   */
  encoding: z.literal("base64").optional(),
  omitted: z.int(),
  missing: z
    .array(
      z.object({
        from: z.int(),
        to: z.int().optional(),
        mismatch: replayMismatchSchema.optional(),
      }),
    )
    .optional(),
  until: z.int().optional(),
});

/** The `import` response: the key and revision of the new backup. */
export const importResponseSchema = z.object({ key: shellSafeWordSchema, revision: z.int() });
