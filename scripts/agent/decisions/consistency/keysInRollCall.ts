/**
 * Compares the members' keys in a roll call, while etcd is stopped everywhere. Each member with an
 * intact copy reports which revisions its database has, and then its hashes at the others'.
 */

import {
  isCopyIntact,
  type RollCallAttestation,
  type MemberReport,
  type RevisionRange,
} from "../../cluster/memberReports.ts";
import type { ClusterRecord } from "../../cluster/record.ts";
import type { AgentAction, AgentFacts, RollCallFacts } from "../facts.ts";
import { compareKeyHashes, type KeyHashComparison } from "./keyHashes.ts";

/** The members whose keys are wrong and why, once the comparison is over. */
export interface KeyComparisonVerdict {
  readonly kind: "compared";
  readonly wrong: readonly string[];
  readonly reason: string;
}

const noWrongKeysVerdict: KeyComparisonVerdict = { kind: "compared", wrong: [], reason: "" };

const chooseCopyHint = "Choose the right copy with `etcd-cluster restore --copy <member>`";

/** Selects the reports of the members that have attested an intact copy. */
function selectIntactReports(
  roll: Pick<RollCallFacts, "attestations" | "reports">,
  generation: number,
): MemberReport[] {
  return roll.reports.filter(({ member }) =>
    roll.attestations.some((each) => each.member === member && isCopyIntact(each.data, generation)),
  );
}

/**
 * The members without whose report a roll call must not go on, because it may say that their keys
 * differ. A lone intact copy is compared with nothing.
 */
export function listNeededReporters(
  attestations: readonly RollCallAttestation[],
  { generation }: ClusterRecord,
): string[] {
  const intact = attestations.filter(({ data }) => isCopyIntact(data, generation));
  return intact.length < 2 ? [] : intact.map(({ member }) => member);
}

/** A member whose files are intact reports damage only when it is stopped for a mismatch. */
function findMismatchReport(
  reports: readonly MemberReport[],
  record: ClusterRecord,
): MemberReport | undefined {
  return reports.find(({ holds, epoch }) => holds === "damaged" && epoch === record.epoch - 1);
}

function compareReportedHashes(
  reports: readonly MemberReport[],
  record: ClusterRecord,
): KeyHashComparison {
  const hashes = reports
    .filter(({ epoch }) => epoch === record.epoch)
    .flatMap(({ member, keys }) =>
      (keys?.hashes ?? []).map((hash) => ({ ...hash, id: member, name: member })),
    );
  return compareKeyHashes(record.roster.length, hashes);
}

/**
 * Why the operator must choose the copy to restore; undefined if the newest copy is safe to use.
 */
export function explainAmbiguousCopy(
  roll: Pick<RollCallFacts, "attestations" | "reports">,
  record: ClusterRecord,
): string | undefined {
  const reports = selectIntactReports(roll, record.generation);
  const { mismatch } = compareReportedHashes(reports, record);
  if (mismatch !== undefined) return `${mismatch}. ${chooseCopyHint}`;
  const stopped = reports.length > 1 ? findMismatchReport(reports, record) : undefined;
  return stopped && `the keys of ${stopped.member} differ from another member's. ${chooseCopyHint}`;
}

/**
 * Returns the next step of a roll call's key comparison, or its verdict. If the members can resume
 * and none has seen a mismatch, the comparison is left until etcd has started.
 */
export function compareKeysInRollCall(
  { self, disk, roll }: AgentFacts,
  record: ClusterRecord,
  { canResume, stalled }: { readonly canResume: boolean; readonly stalled: boolean },
): AgentAction | KeyComparisonVerdict {
  const intact = roll.attestations.filter(({ data }) => isCopyIntact(data, record.generation));
  const reports = selectIntactReports(roll, record.generation);
  const findKeys = (holder: Pick<RollCallAttestation, "member">): MemberReport["keys"] =>
    reports.find(({ member, epoch }) => member === holder.member && epoch === record.epoch)?.keys;
  const hasBegun = intact.some((holder) => findKeys(holder) !== undefined);
  if (intact.length < 2 || (canResume && !hasBegun && !findMismatchReport(reports, record))) {
    return noWrongKeysVerdict;
  }

  const ranges = intact.flatMap((holder): RevisionRange | [] => findKeys(holder) ?? []);
  if (intact.some(({ member }) => member === self.member)) {
    if (findKeys(self) === undefined) return { kind: "reportKeys", record };
    if (findKeys(self)?.hashes === undefined && ranges.length === intact.length) {
      return { kind: "reportKeys", record, ranges };
    }
  }
  const late = intact.filter((holder) => findKeys(holder)?.hashes === undefined);
  if (late.length > 0) {
    const names = late.map(({ member }) => member).join(", ");
    return stalled
      ? { kind: "closeRoll", record, because: `${names} did not report the hashes of the keys` }
      : { kind: "wait", name: "rollCall", needs: `${names} to report the hashes of the keys` };
  }

  const { different, isUndecided, mismatch = "" } = compareReportedHashes(reports, record);
  if (isUndecided) {
    const needs = `an operator: ${mismatch}, and no majority agrees. ${chooseCopyHint}`;
    return { kind: "wait", name: "damaged", needs };
  }
  return different.includes(self.member) && disk.kind === "data" && disk.damage === undefined
    ? { kind: "markCorrupt", because: mismatch }
    : { kind: "compared", wrong: different, reason: mismatch };
}
