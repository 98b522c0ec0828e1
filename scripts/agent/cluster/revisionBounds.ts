/**
 * What etcd's status proves about the revision at a log index. etcd reads its revision first and
 * its indexes afterwards, and an entry raises the revision before it counts as applied. So under
 * load, a status's revision need not be the revision at its applied index.
 */

import type { MemberStatus } from "./memberList.ts";

/** A revision, and the index of a log entry. */
export interface RevisionAtIndex {
  readonly index: bigint;
  readonly revision: bigint;
}

/** Limits of one member's revision. They hold under any load. */
export interface RevisionBounds {
  /** After this entry, the member's revision was this or higher. */
  readonly atLeast: RevisionAtIndex;
  /** After this entry, the member's revision was this or lower. */
  readonly atMost: RevisionAtIndex;
}

type RevisionReading = Pick<MemberStatus, "revision" | "raftIndex" | "raftAppliedIndex">;

/** `second` must have been requested from the same member after `first` was received. */
export function deriveRevisionBounds(
  first: RevisionReading,
  second: RevisionReading,
): RevisionBounds {
  return {
    // Only a committed entry can have raised the revision.
    atLeast: { index: first.raftIndex, revision: first.revision },
    atMost: { index: first.raftAppliedIndex, revision: second.revision },
  };
}
