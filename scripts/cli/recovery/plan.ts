/**
 * Plans a restore from the agents' reports: which members stop for it, and which must be fenced.
 */

import type { AgentResponse } from "../../../components/contract/api/agentApi.ts";

export interface MemberRestoreReport {
  readonly name: string;
  /** The agent's report, or the error message if it gave none. */
  readonly survey: AgentResponse<"survey"> | string;
  /** Whether AWS confirms that the member has no instance, and that none will be launched. */
  readonly isFenced: boolean;
}

/** Each member's role in a restore. */
export interface ClusterRestorePlan {
  readonly generation: number;
  readonly hasQuorum: boolean;
  /**
   * Whether an earlier restore has begun this generation, and the members are still restoring it.
   */
  readonly isRestoring: boolean;
  /** Members that will stop etcd and report their data in the roll call. */
  readonly present: readonly string[];
  /** Whether the members that are present are a majority. */
  readonly isMajority: boolean;
  /** Members named by `--fence`, or already fenced but needed for quorum. Unfenced afterwards. */
  readonly named: readonly string[];
  /** Members that cannot report their data and that no peer sees; fenced if the operator agrees. */
  readonly proposed: readonly string[];
  /** Members that were fenced before the restore, and stay fenced. */
  readonly fenced: readonly string[];
  /** The ids of etcd's members that the stack lacks. No agent stops them. */
  readonly unexpected?: readonly string[];
  /** Whether `migrate out` is known to have made the cluster read-only. */
  readonly isMovedOut?: boolean;
  /** Why the restore is blocked: a member's agent does not answer, but its etcd is running. */
  readonly obstacles: readonly string[];
}

/** `named`: the members of `--fence`. Throws if no member can do the restore. */
export function planClusterRestore(
  members: readonly MemberRestoreReport[],
  named: readonly string[],
): ClusterRestorePlan {
  const answers = members.flatMap(({ name, survey }) =>
    typeof survey === "string" ? [] : [{ name, ...survey }],
  );
  const able = answers.filter(
    ({ name, canAttest, roster }) => canAttest && roster.includes(name) && !named.includes(name),
  );
  const [first] = able;
  if (first === undefined) {
    const reasons = members.map(
      (member) => `${member.name}: ${explainMemberAbsence(member, named)}`,
    );
    throw new Error(`no member can do the restore:\n  ${reasons.join("\n  ")}`);
  }
  const { generation, roster } = first;
  if (able.some((each) => each.generation !== generation || each.roster.join() !== roster.join())) {
    throw new Error("the members read different cluster records: run this again in a moment");
  }
  const unknown = roster.find((name) => !members.some((member) => member.name === name));
  if (unknown !== undefined) {
    throw new Error(`the cluster has the member ${unknown}, and Pulumi's state does not`);
  }
  const present = able.map(({ name }) => name);
  const absent = members.filter(
    ({ name }) => roster.includes(name) && !present.includes(name) && !named.includes(name),
  );
  const unfenced = absent.filter(({ isFenced }) => !isFenced);
  const seenBy = (member: string): string | undefined =>
    answers.find(({ sees }) => sees.includes(member))?.name;
  const fenced = absent.flatMap(({ name, isFenced }) => (isFenced ? [name] : []));
  const areNeeded = fenced.length * 2 >= roster.length;
  return {
    generation,
    hasQuorum: answers.some(({ hasQuorum }) => hasQuorum),
    isMajority: present.length * 2 > roster.length,
    isRestoring: able.every(({ isRestoring }) => isRestoring),
    present,
    named: areNeeded ? [...named, ...fenced] : named,
    proposed: unfenced.flatMap(({ name }) => (seenBy(name) === undefined ? [name] : [])),
    fenced: areNeeded ? [] : fenced,
    unexpected: [...new Set(answers.flatMap(({ unexpected = [] }) => unexpected))],
    isMovedOut: answers.some(({ isMovedOut }) => isMovedOut === true),
    obstacles: unfenced.flatMap((member) => {
      const { name } = member;
      const peer = seenBy(name);
      return peer === undefined
        ? []
        : [
            `${name} cannot be told to stop (${explainMemberAbsence(member, named)}), but ${peer} still reaches its etcd. Try again when it answers, or terminate its machine with --fence ${name}`,
          ];
    }),
  };
}

function explainMemberAbsence(
  { name, survey, isFenced }: MemberRestoreReport,
  named: readonly string[],
): string {
  if (named.includes(name)) return "named by --fence";
  if (isFenced) return `fenced; \`etcd-cluster unfence ${name}\` gives it a machine`;
  if (typeof survey === "string") return survey;
  return survey.canAttest ? "not in the cluster's roster" : "it has no usable volume";
}

/** Describes the restore, one line for each step. */
export function describeRestoreSteps({
  hasQuorum,
  present,
  named,
  proposed,
  fenced,
  unexpected = [],
}: ClusterRestorePlan): string[] {
  const off = [...named, ...proposed].join(", ");
  return [
    ...(hasQuorum ? ["take a backup of the present data"] : []),
    ...(off === ""
      ? []
      : [`fence ${off}: terminates the machines; writes that only their volumes hold are lost`]),
    `stop etcd on ${present.join(", ")}; the present data stays on the volumes, set aside`,
    ...unexpected.map(
      (id) => `leave out etcd's member ${id}, which the stack lacks; if it runs, stop it first`,
    ),
    "start the next generation; all watches end, and clients have to read their keys again",
    ...(off === "" ? [] : [`give ${off} new machines`]),
    fenced.length === 0 ? "verify every member" : `leave ${fenced.join(", ")} fenced`,
  ];
}

/** Says what has changed since the operator confirmed the plan; undefined if it still holds. */
export function findPlanDrift(
  shown: ClusterRestorePlan,
  now: ClusterRestorePlan,
): string | undefined {
  if (now.generation !== shown.generation) return `generation ${now.generation} has begun`;
  if (now.hasQuorum && !shown.hasQuorum) return "the cluster has a quorum again";
  const back = shown.proposed.filter((name) => !now.proposed.includes(name));
  if (back.length > 0) return `${back.join(", ")} came back, or was fenced`;
  const gone = shown.present.filter((name) => !now.present.includes(name));
  return gone.length > 0 ? `${gone.join(", ")} stopped answering` : undefined;
}
