/** Describes what is on a member's volume, including its marker and intent. */

import { z } from "zod";

/**
 * The marker that says which cluster and member the data on a volume belongs to. It is inside
 * etcd's data directory, so that it moves together with the data.
 */
export const volumeMarkerSchema = z.strictObject({
  clusterUid: z.uuid(),
  member: z.string(),
  /** The volume on which this was written; on any other volume the data is a copy. */
  volumeId: z.string(),
  generation: z.int().min(1),
  /**
   * The machine that last read the record as open at this generation. Only this one may start etcd
   * without the record.
   */
  instanceId: z.string(),
});

export type VolumeMarker = z.infer<typeof volumeMarkerSchema>;

/**
 * Names the machine that uses a volume. A machine that leaves in good order removes its claim, so
 * one that the next machine finds shows a loss.
 */
export const volumeClaimSchema = z.object({
  instanceId: z.string().regex(/^i-\w+$/),
  /** The marker's machine when the claim was made. */
  lastStartedOn: z.string().optional(),
});

export type VolumeClaim = z.infer<typeof volumeClaimSchema>;

/**
 * Written to the volume before the member's name is put into `joined`. A volume with an intent and
 * without a log has never run etcd.
 */
export const firstStartIntentSchema = z.strictObject({
  clusterUid: z.uuid(),
  member: z.string(),
  volumeId: z.string(),
  generation: z.int().min(1),
});

export type FirstStartIntent = z.infer<typeof firstStartIntentSchema>;

/**
 * Why a member does not know that its etcd enforces access control. `newData`: the data is new,
 * restored or another member's. `wasOff`: access control may have been off since the data last had
 * the marker role, so it counts only with that role.
 */
export type UnenforcedReason = "newData" | "wasOff";

/** Data that was set aside on the same volume. */
export interface SetAsideDataDir {
  /** The folder's name, in the root of the volume. */
  readonly folder: string;
  readonly generation: number;
}

/** A set-aside folder, and what decides whether it is kept. */
export interface InspectedSetAsideFolder extends SetAsideDataDir {
  /** Whether it was marked to expire when it was set aside. */
  readonly isMarked: boolean;
  /** Whether its keys differed from a majority's. */
  readonly isDiverged: boolean;
}

/** What is on the member's volume. */
export type VolumeContents =
  /** EC2 cannot attach the volume now. It must not be treated as blank. */
  | { readonly kind: "notAttachable"; readonly reason: string }
  /** EC2 has reported the volume lost for long enough, and no other has the member's tags. */
  | { readonly kind: "gone" }
  /**
   * The volume has no data that etcd could start on. Either EC2 created it blank for this member
   * and it has no file system, or (`formatted`) the agent has formatted it. A marker without an
   * intent means that it once held data.
   */
  | {
      readonly kind: "blank";
      readonly formatted: boolean;
      readonly marker?: VolumeMarker;
      readonly intent?: FirstStartIntent;
      readonly setAside: readonly SetAsideDataDir[];
    }
  /** The volume has a marker and a write-ahead log. `damage`: why etcd must not start on it. */
  | {
      readonly kind: "data";
      readonly marker: VolumeMarker;
      readonly held?: number;
      readonly damage?: string;
    }
  /** Anything that the agent did not create or cannot read. */
  | { readonly kind: "unknown"; readonly reason: string };
