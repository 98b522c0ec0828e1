/** Keeps a migration from taking its clients back to lower revisions, in either direction. */

import { migrationRevisionBump } from "../../../components/contract/api/migrationData.ts";

/**
 * Whether the destination's revision gets raised, is already compacted above the source's, or is
 * not, with or without `--revisions-go-back`.
 */
export type RevisionHandling = "raised" | "higher" | "lower" | "lowerAsAsked";

/** The highest source revision that an agent can raise the cluster's revision above. */
const maxRaisableRevision = 10n ** 15n - 1n;

const goingBackRemedy =
  "add --revisions-go-back, and restart everything that watches after the move";

/** Says why clients' revisions would not be safe in the destination; undefined if they are. */
export function checkRevisions(
  handling: RevisionHandling,
  { from, to }: { readonly from: bigint; readonly to: bigint },
  isRunning: boolean,
): string | undefined {
  if (handling === "raised" && from > maxRaisableRevision) {
    const remedy = isRunning ? "" : "start an etcd from the file, move that, ";
    return `the old etcd's revision has more than 15 digits, and the cluster's cannot be raised so far: ${remedy}${goingBackRemedy}`;
  }
  if (handling !== "lower") return undefined;
  return to > from
    ? `the new etcd has not compacted the old etcd's revision ${from}, so a watch that resumes would get another history: run \`etcdctl compact ${to}\` there, or ${goingBackRemedy}`
    : `a watch that resumes would miss changes after a move from revision ${from} to ${to}: create the new etcd with \`etcdutl snapshot restore --mark-compacted --bump-revision ${from + BigInt(migrationRevisionBump)}\` (docs/moving.md#moving-out), or ${goingBackRemedy}`;
}
