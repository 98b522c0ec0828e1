/**
 * The cluster record: one object in the bucket with the current generation and its members. It is changed only by conditional put, so that
 * of two agents that write at once, one fails and reads again.
 */

import { z } from "zod";

import type { MemberConfig } from "../../../components/contract/memberConfig.ts";
import { memberName as name } from "../../../components/contract/memberName.ts";
import { rankSchema } from "./logPosition.ts";

const rosterEntry = z.strictObject({
  name,
  address: z.ipv4(),
  volumeId: z.string().regex(/^vol-[0-9a-f]{8,17}$/),
  /** Set before a member is removed. */
  leaving: z.boolean().optional(),
  /** Whether the member has started using this volume: then it is never formatted again. */
  used: z.boolean().optional(),
});

/** More changes of phase than any cluster will see. A record with a higher epoch is wrong: hardly any later one would be left. */
export const mostEpochs = 2 ** 52;

/** Data from which a generation began, kept under `control/sources/`. */
export const namedSourceSchema = z.strictObject({
  key: z.string().regex(/^control\/sources\/[0-9a-f]{64}$/),
  sha256: z.string().regex(/^[0-9a-f]{64}$/),
  /** Its log position, in the generation that it was taken from. */
  rank: rankSchema,
});

/** Data from which a generation began. */
export type NamedSource = z.infer<typeof namedSourceSchema>;

/**
 * Schema of the record. Unknown fields are refused, and while there is a quorum, a record that is refused is replaced by the last correct
 * one. So an agent may write a new field only when every member's agent knows it.
 */
export const clusterRecordSchema = z.strictObject({
  clusterUid: z.uuid(),
  /** Number of the cluster's current data history: 1 at creation, one more after each restore. */
  generation: z.int().min(1),
  /** `--initial-cluster-token` of this generation. */
  token: z.string().regex(/^[a-z0-9-]{1,128}$/),
  /** Counts changes of phase. Newer records are recognised by this alone. */
  epoch: z.int().min(1),
  phase: z.enum(["open", "rollCall"]),
  /** The members that form this generation by static bootstrap; fixed when it begins, and independent of the roster. */
  initial: z.array(name).min(1),
  /** The members that must be accounted for. */
  roster: z.array(rosterEntry).min(1),
  /** Members that may have started etcd in this generation. */
  joined: z.array(name),
  /** Whether `joined` was ever a quorum of `initial`: then there may be acknowledged writes. */
  formed: z.boolean(),
  /** What the generation's data began with. */
  source: z.discriminatedUnion("kind", [
    z.strictObject({ kind: z.literal("new") }),
    namedSourceSchema.extend({
      kind: z.literal("snapshot"),
      /** Added to the revision at the restore, so that no watcher ever sees revisions go backwards. */
      bump: z.int().min(0),
    }),
  ]),
  /** Sources of earlier generations, oldest first, in case the current one becomes unreadable. */
  earlierSources: z.array(namedSourceSchema),
  /** Lets a writer recognise its own put. */
  nonce: z.uuid(),
});

/** The cluster record. */
export type ClusterRecord = z.infer<typeof clusterRecordSchema>;

/** The record without the nonce, which every put makes anew. */
export type RecordContent = Omit<ClusterRecord, "nonce">;

/**
 * The result of reading the record. `absent` is certain: no version ever existed. Anything that is not an answer is `unreachable`; with an ETag there
 * is an object, but it is not a valid record.
 */
export type RecordView =
  | { readonly kind: "present"; readonly record: ClusterRecord; readonly etag: string }
  | { readonly kind: "absent" }
  | { readonly kind: "unreachable"; readonly reason: string; readonly etag?: string };

/** A member about to start, and the volume that it starts on. */
export interface Starting {
  readonly name: string;
  readonly volumeId: string;
}

/** A member in the roster. */
export interface RosterMember {
  readonly name: string;
  readonly address: string;
}

/** The members that belong to the cluster; without a record, the configured first members. */
export function rosterOf(config: MemberConfig, record: RecordView): readonly RosterMember[] {
  return record.kind === "present" ? record.record.roster : config.initialMembers;
}

/**
 * Why a volume without a file system must not be formatted; undefined when it may be. If the record lists it as in use, there may be data
 * on it behind a damaged file system.
 */
export function formatRefusal(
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

/** Smallest number of members that is more than half. */
export function quorumOf(members: number): number {
  return Math.floor(members / 2) + 1;
}
