/** Tests an operator's restore: the command's steps, and what members do meanwhile. */

import type { AgentFacts, OwnMemberFacts } from "../../../../../scripts/agent/decisions/facts.ts";
import { nextAction } from "../../../../../scripts/agent/decisions/member/nextAction.ts";
import { planOperatorRestoreStep } from "../../../../../scripts/agent/decisions/recovery/operatorRestore.ts";
import {
  attestation,
  blankWith,
  dataWith,
  facts,
  holding,
  live,
  present,
  record,
  roll,
  word,
} from "../../facts.ts";

const request = { generation: 1, isAbandoned: false };
const abandoned = { ...request, isAbandoned: true };
const called = { phase: "rollCall", epoch: 2 } as const;

describe("the command", () => {
  it("calls the roll first", () => {
    expect(planOperatorRestoreStep(record(), [], [], request)).toEqual({ kind: "callRoll" });
  });

  it.each([
    [[], [], { kind: "wait", members: ["m1", "m2", "m3"] }],
    [["m1"], ["m3"], { kind: "wait", members: ["m2"] }],
    [["m1"], ["m2", "m3"], { kind: "begin" }],
    [["m1", "m2", "m3"], [], { kind: "begin" }],
  ])("with %j attested and %j fenced: %j", (attested, fenced, step) => {
    const attestations = attested.map((member) => ({ member }));
    expect(planOperatorRestoreStep(record(called), attestations, fenced, request)).toEqual(step);
  });

  it.each([
    [undefined, 1, "the operator's command is no longer connected to this machine"],
    [abandoned, 1, "the operator's command is no longer connected to this machine"],
    [request, 2, "generation 2 has begun since the restore was planned"],
  ])("with the request %j is refused in generation %i", (given, generation, reason) => {
    expect(planOperatorRestoreStep(record({ generation }), [], [], given)).toEqual({
      kind: "refuse",
      reason,
    });
  });
});

describe("a member in the roll call", () => {
  const decide = (
    restoreRequest: OwnMemberFacts["restoreRequest"],
    changes: Partial<AgentFacts>,
  ): string => {
    const self = { ...facts().self, restoreRequest };
    return word(nextAction(facts({ self, record: present(called), ...changes })));
  };

  it.each([
    ["with data", dataWith(), "hold"],
    ["without data", blankWith(), "attest"],
  ])("%s gives up a quorum only while the operator asks for it", (_, disk, action) => {
    const serving = { disk, live: { ...live, running: true, quorum: true } };
    const requests = [request, abandoned, { ...request, generation: 2 }, undefined];
    expect(requests.map((each) => decide(each, serving))).toEqual([
      action,
      "closeRoll",
      "closeRoll",
      "closeRoll",
    ]);
  });

  it("waits after attesting, and continues if the restore is abandoned and a majority is intact", () => {
    const after = (...members: ("m1" | "m2")[]): Partial<AgentFacts> => ({
      disk: dataWith({ held: 2 }),
      roll: { ...roll, attestations: members.map((each) => attestation(each, holding(each))) },
    });
    expect(decide(request, after("m1", "m2"))).toBe("wait:operator");
    expect(decide(abandoned, after("m1", "m2"))).toBe("closeRoll");
    expect(decide(abandoned, after("m1"))).toBe("wait:rollCall");
    expect(decide(undefined, after("m1", "m2"))).toBe("wait:rollCall");
  });
});
