/**
 * Compares the members' hashes of their keys. A mismatch between two members does not show which
 * of them is wrong, so keys count as wrong only against a majority's.
 */

import type { RevisionRangeHash } from "../../cluster/memberReports.ts";
import { quorumSize } from "../../cluster/record.ts";

/** A member's hash. `id` identifies the member to the caller, and `name` to an operator. */
export interface MemberKeyHash extends RevisionRangeHash {
  readonly id: string;
  readonly name: string;
}

/** The result of comparing key hashes. A member without a comparable hash is in neither list. */
export interface KeyHashComparison {
  /** The members whose keys equal a majority's. */
  readonly alike: readonly string[];
  /** The members whose keys differ from a majority's. */
  readonly different: readonly string[];
  /** A message that lists the members and their hashes; set if any two hashes differ. */
  readonly mismatch?: string;
  /** Whether two members differ, and no majority shows which of them is wrong. */
  readonly isUndecided: boolean;
}

/**
 * Compares hashes that were made at the same revision and the same compaction; other pairs say
 * nothing. A member may have hashes at several revisions.
 */
export function compareKeyHashes(
  voters: number,
  hashes: readonly MemberKeyHash[],
): KeyHashComparison {
  const comparable = hashes.map(({ compacted, revision }) =>
    hashes.filter((other) => other.compacted === compacted && other.revision === revision),
  );
  const alike = new Set<string>();
  const different = new Set<string>();
  for (const group of comparable) {
    const majority = group.find(
      ({ hash }) =>
        new Set(group.filter((other) => other.hash === hash).map(({ id }) => id)).size >=
        quorumSize(voters),
    );
    if (majority === undefined) continue;
    for (const { id, hash } of group) (hash === majority.hash ? alike : different).add(id);
  }
  const undecided = comparable.find((group) =>
    hasHashMismatch(group.filter(({ id }) => !different.has(id))),
  );
  const shown =
    undecided ?? comparable.filter(hasHashMismatch).toSorted((a, b) => b.length - a.length)[0];
  return {
    alike: [...alike].filter((id) => !different.has(id)),
    different: [...different],
    ...(shown === undefined ? {} : { mismatch: describeHashMismatch(shown) }),
    isUndecided: undecided !== undefined,
  };
}

function hasHashMismatch(group: readonly MemberKeyHash[]): boolean {
  return group.some(({ hash }) => hash !== group[0]?.hash);
}

function describeHashMismatch(group: readonly MemberKeyHash[]): string {
  const hashes = group.map(({ name, hash }) => `${name} ${hash}`).join(", ");
  return `the hashes of the keys differ at revision ${group[0]?.revision ?? 0} (${hashes})`;
}

/** Whether any two comparable hashes differ. */
export function doHashesDiffer(hashes: readonly MemberKeyHash[]): boolean {
  return compareKeyHashes(hashes.length, hashes).mismatch !== undefined;
}

/** The hashes that a member returned at least twice, once each. */
export function selectRepeatedHashes(hashes: readonly MemberKeyHash[]): MemberKeyHash[] {
  const keys = hashes.map(({ id, hash, compacted, revision }) =>
    [id, hash, compacted, revision].join(),
  );
  return hashes.filter((_, at) => keys.slice(0, at).filter((key) => key === keys[at]).length === 1);
}

/**
 * The newest revision that a majority and the member `ownId` have; undefined without a majority. A
 * single other member may report a revision that is too old or does not exist.
 */
export function chooseHashRevision(
  voters: number,
  statuses: readonly { readonly id: string; readonly revision: bigint }[],
  ownId: string | undefined,
): bigint | undefined {
  const revisions = statuses.map(({ revision }) => revision).sort((a, b) => Number(a - b));
  const common = revisions.at(-quorumSize(voters));
  const own = statuses.find(({ id }) => id === ownId)?.revision;
  return common !== undefined && own !== undefined && own < common ? own : common;
}

/** How long hashes are reused: cheap ones briefly, and none for more than a minute. */
export const computeShareSeconds = (hashingSeconds: number): number =>
  Math.min(60, 20 * hashingSeconds);
