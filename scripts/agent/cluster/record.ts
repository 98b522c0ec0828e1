/**
 * The cluster record: one object in the bucket with the current generation and its members. It is
 * changed only by conditional put, so that of two agents that write at once, one fails and reads
 * again.
 */

import { z } from "zod";

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { memberNameSchema as name } from "../../../components/contract/names/memberName.ts";
import { logPositionSchema } from "./logPosition.ts";

const rosterEntrySchema = z.strictObject({
  name,
  address: z.ipv4(),
  volumeId: z.string().regex(/^vol-[0-9a-f]{8,17}$/),
  /** Set before a member is removed. */
  leaving: z.boolean().optional(),
  /** Whether the member has started using this volume: then it is never formatted again. */
  used: z.boolean().optional(),
});

/**
 * More epochs than any cluster will reach. A record with a higher epoch is rejected as forged,
 * because it would leave hardly any epochs to count on with.
 */
export const maxRecordEpoch = 2 ** 52;

/** Data from which a generation began, kept under `control/sources/`. */
export const storedSourceSchema = z.strictObject({
  key: z.string().regex(/^control\/sources\/[0-9a-f]{64}$/),
  sha256: z.string().regex(/^[0-9a-f]{64}$/),
  /** The source's log position, in the generation that it was taken from. */
  rank: logPositionSchema,
});

/** The metadata of a source that names the member from whose own data it was made, if any. */
export const sourceHolderField = "copy-of";

export type StoredGenerationSource = z.infer<typeof storedSourceSchema>;

/**
 * Unknown fields make a cluster record invalid, and while there is a quorum an invalid record is
 * replaced by the last good one. So an agent may write a new field only once every member's agent
 * knows it.
 */
export const clusterRecordSchema = z.strictObject({
  clusterUid: z.uuid(),
  /** Number of the cluster's current data history: 1 at creation, one more after each restore. */
  generation: z.int().min(1),
  /** `--initial-cluster-token` of this generation; see also `parseRaisedIndex`. */
  token: z.string().regex(/^[a-z0-9-]{1,128}$/),
  /** Increases with every change of phase. Only the epoch tells which of two records is newer. */
  epoch: z.int().min(1),
  phase: z.enum(["open", "rollCall"]),
  /**
   * The members that form this generation by static bootstrap; fixed when it begins, and
   * independent of the roster.
   */
  initial: z.array(name).min(1),
  /** The cluster's members; a roll call waits for every one of them. */
  roster: z.array(rosterEntrySchema).min(1),
  /** Members that may have started etcd in this generation. */
  joined: z.array(name),
  /** Whether `joined` was ever a quorum of `initial`: then there may be acknowledged writes. */
  formed: z.boolean(),
  /** The data from which this generation started. */
  source: z.discriminatedUnion("kind", [
    z.strictObject({ kind: z.literal("new") }),
    storedSourceSchema.extend({
      kind: z.literal("snapshot"),
      /**
       * Added to the revision at the restore, so that no watcher ever sees revisions go backwards.
       */
      bump: z.int().min(0),
    }),
  ]),
  /** Sources of earlier generations, oldest first, in case the current one becomes unreadable. */
  earlierSources: z.array(storedSourceSchema),
  /** A random value by which a writer recognises its own put after a lost response. */
  nonce: z.uuid(),
});

export type ClusterRecord = z.infer<typeof clusterRecordSchema>;

/** A cluster record without its nonce, which is generated for each put. */
export type ClusterRecordContent = Omit<ClusterRecord, "nonce">;

/**
 * The result of reading the cluster record. `absent` is certain: no version ever existed. Any
 * failure is `unreachable`; with an ETag, the object exists but is not a valid record.
 */
export type RecordReadResult =
  | { readonly kind: "present"; readonly record: ClusterRecord; readonly etag: string }
  | { readonly kind: "absent" }
  | { readonly kind: "unreachable"; readonly reason: string; readonly etag?: string };

/** Stands for the record before it is read, and when the bucket has not answered in time. */
export const unreadRecord: RecordReadResult = { kind: "unreachable", reason: "it was not read" };

/** A member about to start, and the volume that it starts on. */
export interface StartingMember {
  readonly name: string;
  readonly volumeId: string;
}

/** Whether the record says that this member has started in its generation, on this volume. */
export function hasMemberJoined(record: ClusterRecord, member: StartingMember): boolean {
  const entry = record.roster.find(({ name }) => name === member.name);
  return (
    record.joined.includes(member.name) &&
    entry?.volumeId === member.volumeId &&
    entry.used === true
  );
}

export interface RosterMember {
  readonly name: string;
  readonly address: string;
}

/** The members that belong to the cluster; without a record, the configured first members. */
export function getRoster(config: MemberConfig, record: RecordReadResult): readonly RosterMember[] {
  return record.kind === "present" ? record.record.roster : config.initialMembers;
}

/**
 * Why a volume without a file system must not be formatted; undefined when it may be. If the record
 * lists it as in use, there may be data on it behind a damaged file system.
 */
export function explainMkfsRefusal(
  { roster }: Pick<ClusterRecord, "roster">,
  self: { readonly member: string; readonly volumeId: string },
): string | undefined {
  return roster.some(
    ({ name, volumeId, used }) =>
      used === true && name === self.member && volumeId === self.volumeId,
  )
    ? `${self.volumeId} is recorded as in use, but no file system is found on it; it is not formatted again`
    : undefined;
}

/** The size of a majority of this many members. */
export function quorumSize(members: number): number {
  return Math.floor(members / 2) + 1;
}
