/** Decides from the other members' hashes whether a snapshot may be stored as a backup. */

import type { KeyCountAndHash } from "../../cluster/memberList.ts";
import { quorumSize } from "../../cluster/record.ts";
import { compareRestoredHashes } from "./drill.ts";

/** A member's live keys at the snapshot's revision. */
export interface MemberVote {
  readonly name: string;
  readonly keys: KeyCountAndHash;
}

export interface SnapshotVerdict {
  /** The members whose keys differ from the snapshot's. */
  readonly dissenters: readonly string[];
  readonly isRefused: boolean;
  /** The hash of a member that has the snapshot's keys. */
  readonly confirmed: KeyCountAndHash | undefined;
  /** Set if live keys are missing from the members' files: the revision of the last compaction. */
  readonly vanishedBy?: number | undefined;
}

/**
 * A snapshot that differs from any member's keys needs a majority, in which it is its own member's
 * vote. A tie refuses it, because a recovery prefers the newest backup to an older, right one.
 *
 * @param restored the snapshot's hashes, after each compaction that a vote has
 */
export function judgeSnapshot(
  voters: number,
  restored: readonly KeyCountAndHash[],
  votes: readonly MemberVote[],
): SnapshotVerdict {
  const compared = votes
    .map((vote) => ({ ...vote, ...compareRestoredHashes(restored, [["live", vote.keys]]) }))
    .filter(({ against }) => against === "live");
  // Only the hash counts. If a compaction has deleted a live key from every member's file, their
  // indexes still count that key, and no member is right that the snapshot could lose against.
  const agreeing = compared.filter(({ keys, restored: own }) => own?.hash === keys.hash);
  const dissenters = compared.filter((vote) => !agreeing.includes(vote));
  const vanished = agreeing.find(({ keys, restored: own = keys }) => own.keys < keys.keys);
  return {
    dissenters: dissenters.map(({ name }) => name),
    isRefused: dissenters.length > 0 && 1 + agreeing.length < quorumSize(voters),
    confirmed: agreeing[0]?.keys,
    vanishedBy: vanished && Number(vanished.keys.compactRevision),
  };
}

/** Undefined if any two votes differ, because a wrong hash would make a drill fail a good backup. */
export function findUnanimousHash(votes: readonly MemberVote[]): KeyCountAndHash | undefined {
  const first = votes[0]?.keys;
  return votes.every(({ keys }) => keys.hash === first?.hash) ? first : undefined;
}
