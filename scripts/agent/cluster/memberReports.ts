/**
 * What members report through the bucket: reports while there is no quorum, and attestations in a
 * roll call. Each is valid in one epoch only; wall clocks are never compared.
 */

import { z } from "zod";

import { memberNameSchema as name } from "../../../components/contract/names/memberName.ts";
import { logPositionSchema } from "./logPosition.ts";

const volumeIdSchema = z.string().regex(/^vol-[0-9a-f]{8,17}$/);
const memberIdSchema = z.string().regex(/^[0-9a-f]{1,16}$/);
const epochSchema = z.int().min(1);
const sha256Schema = z.string().regex(/^[0-9a-f]{64}$/);
const memberIdsSchema = z.array(memberIdSchema).max(64);

/**
 * The state of one copy of the data, read while etcd is stopped. Its rank is the database's if the
 * write-ahead log is behind the database.
 */
export const attestedCopySchema = logPositionSchema.extend({
  /** The member id of this copy. */
  id: memberIdSchema.optional(),
  /** The commit index stored on disk. */
  commit: z.int().min(0).optional(),
  /**
   * Voters by the log up to its commit index, and up to its last entry. Empty when they cannot be
   * read.
   */
  votersAtCommit: memberIdsSchema,
  votersAtLast: memberIdsSchema,
  /** Whether the committed log removes this member id; etcd refuses to run on such data. */
  removed: z.boolean().optional(),
  /** Why the copy is damaged; absent when it is intact. */
  damage: z.string().max(500).optional(),
  /** Name of the folder, for data that was set aside; absent for what is in the data directory. */
  setAside: z
    .string()
    .regex(/^set-aside-[0-9A-Za-z.-]{1,80}$/)
    .optional(),
});

export type AttestedCopy = z.infer<typeof attestedCopySchema>;

const commonReportFields = {
  schema: z.literal(1),
  clusterUid: z.uuid(),
  member: name,
  epoch: epochSchema,
  /** The EC2 instance and the volume of the reporting member. */
  instanceId: z.string().max(32),
  volumeId: volumeIdSchema,
  /** SHA-256 of the record's source, if this member downloaded it and found it corrupt. */
  unreadable: sha256Schema.optional(),
};

const revisionRangeSchema = z.strictObject({ compacted: z.int().min(0), revision: z.int().min(0) });

/** The revisions that a database has: from its last compaction to its last change. */
export type RevisionRange = z.infer<typeof revisionRangeSchema>;

const revisionRangeHashSchema = revisionRangeSchema.extend({
  hash: z.string().regex(/^\d{1,10}$/),
});

/** A hash of the keys and their history between two revisions. */
export type RevisionRangeHash = z.infer<typeof revisionRangeHashSchema>;

export const memberReportSchema = z.strictObject({
  ...commonReportFields,
  /**
   * `data`: etcd runs without a quorum. `damaged`, `blank`: it cannot run. `withdrawn`: there is a
   * quorum again.
   */
  holds: z.enum(["data", "damaged", "blank", "withdrawn"]),
  /** Commit index of an etcd that runs without a quorum. */
  commit: z.int().min(0).optional(),
  /**
   * The log index that this volume has reached, and its member id. A volume with the same id and a
   * shorter log is a stale copy.
   */
  reached: z.strictObject({ id: memberIdSchema, index: z.int().min(0) }).optional(),
  /** Minutes that this member has spent so far on uploading its copy, in this epoch's roll call. */
  atWork: z.int().min(1).optional(),
  /**
   * The key range and hashes; set only in a roll call, where it is safe for an older agent to
   * ignore the whole report.
   */
  keys: revisionRangeSchema
    .extend({ hashes: z.array(revisionRangeHashSchema).max(64).optional() })
    .optional(),
});

/** A member's own report, replaced whenever its state changes. */
export type MemberReport = z.infer<typeof memberReportSchema>;

export const attestationSchema = z.strictObject({
  ...commonReportFields,
  /** The data that etcd would start on; undefined for a blank volume. */
  data: attestedCopySchema.optional(),
  /**
   * Data that was set aside on the same volume, or has no log. It is never started again, but the
   * next generation may begin from it.
   */
  setAside: z.array(attestedCopySchema).max(64),
});

/** A member's attestation in one epoch, while its etcd is stopped. Created once, never replaced. */
export type RollCallAttestation = z.infer<typeof attestationSchema>;

/** Whether an attested copy is intact and of this generation. */
export function isCopyIntact(
  holding: AttestedCopy | undefined,
  generation: number,
): holding is AttestedCopy & { readonly id: string } {
  return (
    holding?.generation === generation && holding.damage === undefined && holding.id !== undefined
  );
}

/** The log index that a member had reached under an etcd member id. Ids are never reused. */
export type ReachedLogIndex = NonNullable<MemberReport["reached"]>;

/**
 * Why a log is an older copy of this member's data; undefined when it is not, or when it has
 * another member id.
 */
export function detectStaleVolume(
  { memberId, index }: { readonly memberId?: string | undefined; readonly index: bigint },
  reached: ReachedLogIndex | undefined,
): string | undefined {
  return reached !== undefined && reached.id === memberId && index < BigInt(reached.index)
    ? `the write-ahead log ends at entry ${index}, but this member had reached entry ${reached.index}: this is an older copy of the volume`
    : undefined;
}
