/** Tests when a running member reports that it has no quorum. */

import type { MemberReport } from "../../../../../scripts/agent/cluster/memberReports.ts";
import { nextAction } from "../../../../../scripts/agent/decisions/member/nextAction.ts";
import { facts, live, report, roll, word } from "../../facts.ts";

function decide(
  withoutQuorumSeconds: number,
  reports: MemberReport[] = [],
  reportsEarly = true,
): string {
  const changes = {
    self: { ...facts().self, reportsEarly },
    live: { ...live, running: true, withoutQuorumSeconds },
    roll: { ...roll, reports },
  };
  return word(nextAction(facts(changes)));
}

it("after quorumLossSeconds", () => {
  expect([decide(179), decide(180)]).toEqual(["wait:quorum", "report"]);
});

it.each([
  ["blank", "blank", "report"],
  ["blank", "damaged", "report"],
  ["blank", "data", "wait:quorum"],
  ["damaged", "withdrawn", "wait:quorum"],
] as const)("at once only if no quorum can return: the others say %s and %s", (m2, m3, action) => {
  expect(decide(1, [report("m2", m2), report("m3", m3)])).toBe(action);
});

it("not at once if that is turned off, or for a report of another epoch", () => {
  const m2 = report("m2", "blank");
  expect(decide(1, [m2, report("m3", "blank")], false)).toBe("wait:quorum");
  expect(decide(1, [m2, report("m3", "blank", { epoch: 2 })])).toBe("wait:quorum");
});
