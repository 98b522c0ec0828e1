/** Ways to break the rules: false facts, other decisions, or effects in another order. */

import type {
  RollCallAttestation,
  AttestedCopy,
} from "../../scripts/agent/cluster/memberReports.ts";
import type { AgentAction, AgentFacts } from "../../scripts/agent/decisions/facts.ts";
import type { VolumeContents } from "../../scripts/agent/cluster/volumeMarker.ts";
import type { ClusterRecord } from "../../scripts/agent/cluster/record.ts";
import type { ResizeFacts } from "../../scripts/agent/decisions/rollout/resize.ts";
import { done } from "./coroutines.ts";
import { realRules, type Order, type Rules } from "./rules.ts";

/** Effects that do not keep one of their promises. */
export const order = (changes: Partial<Order>): Rules => ({
  ...realRules,
  order: { ...realRules.order, ...changes },
});

/** Some of the agent's effects are left out, by the names of their failpoints. */
export const without = (...names: readonly string[]): Rules => ({
  ...realRules,
  effects: Object.fromEntries(names.map((name) => [name, () => done(undefined)])),
});

/** The agent decides on false facts. */
export const believing = (
  change: (facts: AgentFacts) => AgentFacts,
  rules: Rules = realRules,
): Rules => ({
  ...rules,
  nextAction: (facts) => realRules.nextAction(change(facts)),
});

export const deciding = (
  change: (action: AgentAction, facts: AgentFacts) => AgentAction,
): Rules => ({
  ...realRules,
  nextAction: (facts) => change(realRules.nextAction(facts), facts),
});

/** The record changes in other ways. */
export const changing = (changes: Partial<Rules["transitions"]>): Rules => ({
  ...realRules,
  transitions: { ...realRules.transitions, ...changes },
});

/** Changes the record in the facts, if there is one. */
export function withRecord(
  facts: AgentFacts,
  change: (record: ClusterRecord) => ClusterRecord,
): AgentFacts {
  return facts.record.kind === "present"
    ? { ...facts, record: { ...facts.record, record: change(facts.record.record) } }
    : facts;
}

export function withData(
  facts: AgentFacts,
  change: (data: Extract<VolumeContents, { kind: "data" }>) => VolumeContents,
): AgentFacts {
  return facts.disk.kind === "data" ? { ...facts, disk: change(facts.disk) } : facts;
}

/** Changes what was attested about every copy of the data. */
export function withHoldings(
  facts: AgentFacts,
  change: (
    holding: AttestedCopy,
    attestation: RollCallAttestation,
    facts: AgentFacts,
  ) => AttestedCopy,
): AgentFacts {
  const changed = (list: readonly RollCallAttestation[]): RollCallAttestation[] =>
    list.map((each) => ({
      ...each,
      ...(each.data === undefined ? {} : { data: change(each.data, each, facts) }),
      setAside: each.setAside.map((holding) => change(holding, each, facts)),
    }));
  const { roll } = facts;
  return {
    ...facts,
    roll: {
      ...roll,
      attestations: changed(roll.attestations),
      previous: changed(roll.previous),
    },
  };
}

export function phaseOf({ record }: AgentFacts): string {
  return record.kind === "present" ? record.record.phase : record.kind;
}

function blankAttestation(facts: AgentFacts, member: string): RollCallAttestation {
  const record = facts.record.kind === "present" ? facts.record.record : undefined;
  return {
    schema: 1,
    clusterUid: record?.clusterUid ?? "",
    epoch: record?.epoch ?? 0,
    member,
    instanceId: "",
    volumeId: record?.roster.find(({ name }) => name === member)?.volumeId ?? "",
    setAside: [],
  };
}

/** Members of the roster that have not attested count as blank. */
export function hearing(facts: AgentFacts): AgentFacts {
  const roster = facts.record.kind === "present" ? facts.record.record.roster : [];
  const { attestations } = facts.roll;
  const silent = roster.filter(
    ({ name }) => name !== facts.self.member && !attestations.some(({ member }) => member === name),
  );
  return phaseOf(facts) === "rollCall" && attestations.length > 0
    ? {
        ...facts,
        roll: {
          ...facts.roll,
          attestations: [
            ...attestations,
            ...silent.map(({ name }) => blankAttestation(facts, name)),
          ],
        },
      }
    : facts;
}

export function reported(facts: AgentFacts): AgentFacts {
  const record = facts.record.kind === "present" ? facts.record.record : undefined;
  const { reports } = facts.roll;
  const silent = (record?.roster ?? []).filter(
    ({ name }) =>
      name !== facts.self.member &&
      !reports.some(({ member, epoch }) => member === name && epoch === record?.epoch),
  );
  return {
    ...facts,
    roll: {
      ...facts.roll,
      reports: [
        ...reports,
        ...silent.map(({ name }) => ({
          ...blankAttestation(facts, name),
          holds: "blank" as const,
        })),
      ],
    },
  };
}

export const resizing = (change: (facts: ResizeFacts) => ResizeFacts): Rules => ({
  ...realRules,
  resizeStep: (facts) => realRules.resizeStep(change(facts)),
});
