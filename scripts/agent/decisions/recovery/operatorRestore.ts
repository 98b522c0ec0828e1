/**
 * Decides the steps of an operator's restore, the only reason to stop a cluster that has a quorum.
 */

import type { RollCallAttestation } from "../../cluster/memberReports.ts";
import type { ClusterRecord } from "../../cluster/record.ts";
import type { OwnMemberFacts } from "../facts.ts";

type OperatorRestoreRequest = OwnMemberFacts["restoreRequest"];

/** Whether an operator is restoring this generation now, and has told this machine so. */
export function isRestoreRequested(
  request: OperatorRestoreRequest,
  { generation }: ClusterRecord,
): boolean {
  return request?.generation === generation && !request.isAbandoned;
}

/** The next step of an operator's restore. */
export type OperatorRestoreStep =
  | { readonly kind: "callRoll" }
  | { readonly kind: "wait"; readonly members: readonly string[] }
  | { readonly kind: "begin" }
  | { readonly kind: "refuse"; readonly reason: string };

/**
 * The next generation begins once every member of the roster has stopped and attested, or is
 * fenced.
 * @param attestations the attestations of the record's epoch
 */
export function planOperatorRestoreStep(
  record: ClusterRecord,
  attestations: readonly Pick<RollCallAttestation, "member">[],
  fenced: readonly string[],
  request: OperatorRestoreRequest,
): OperatorRestoreStep {
  if (!isRestoreRequested(request, record)) {
    const reason =
      request?.isAbandoned === false
        ? `generation ${record.generation} has begun since the restore was planned`
        : "the operator's command is no longer connected to this machine";
    return { kind: "refuse", reason };
  }
  if (record.phase === "open") return { kind: "callRoll" };
  const members = record.roster
    .map(({ name }) => name)
    .filter(
      (name) => !fenced.includes(name) && !attestations.some(({ member }) => member === name),
    );
  return members.length === 0 ? { kind: "begin" } : { kind: "wait", members };
}
