/** Describes what is on a member's volume, including its marker and intent. */

import { z } from "zod";

/**
 * The marker that says which cluster and member the data on a volume belongs to. It is inside etcd's data directory, so that it moves
 * together with the data.
 */
export const markerSchema = z.strictObject({
  clusterUid: z.uuid(),
  member: z.string(),
  /** The volume on which this was written; on any other volume the data is a copy. */
  volumeId: z.string(),
  generation: z.int().min(1),
  /** The machine that last read the record as open at this generation. Only this one may start etcd without the record. */
  instanceId: z.string(),
});

/** A marker. */
export type Marker = z.infer<typeof markerSchema>;

/** Written to the volume before the member's name is put into `joined`. A volume with an intent and without a log has never run etcd. */
export const intentSchema = z.strictObject({
  clusterUid: z.uuid(),
  member: z.string(),
  volumeId: z.string(),
  generation: z.int().min(1),
});

/** An intent. */
export type Intent = z.infer<typeof intentSchema>;

/** Data that was set aside on the same volume. */
export interface SetAside {
  /** Its folder, at the top of the volume. */
  readonly folder: string;
  readonly generation: number;
}

/** What is on the member's volume. */
export type Disk =
  /** EC2 cannot attach it now; it is not blank. */
  | { readonly kind: "notAttachable"; readonly reason: string }
  /** EC2 has reported it as lost for long enough, and no other volume carries the member's tags. */
  | { readonly kind: "gone" }
  /**
   * No data that etcd could start on: either without a file system and created blank by EC2 for this member, or (`formatted`) with a file
   * system of ours. A marker without an intent means that there was data once.
   */
  | {
      readonly kind: "blank";
      readonly formatted: boolean;
      readonly marker?: Marker;
      readonly intent?: Intent;
      readonly setAside: readonly SetAside[];
    }
  /** A marker and a write-ahead log. `damage`: why etcd must not start on it. */
  | {
      readonly kind: "data";
      readonly marker: Marker;
      readonly held?: number;
      readonly damage?: string;
    }
  /** Anything that the agent did not create or cannot read. */
  | { readonly kind: "unknown"; readonly reason: string };
