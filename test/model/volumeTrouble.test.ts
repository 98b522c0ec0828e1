/** Tests volumes that hang, and volumes that EC2 denies, in the simulated cluster. */

import { noQuorumCanReturn } from "../../scripts/agent/decisions/quorumLoss.ts";
import type { LossEvidence } from "../../scripts/agent/cluster/volumeLoss.ts";
import type { HangFacts } from "../../scripts/agent/decisions/hangingVolume.ts";
import { deciding } from "./broken.ts";
import { explain } from "./explain.ts";
import { realRules, type Rules } from "./rules.ts";
import { run, type Outcome } from "./run.ts";
import { scenarioOf } from "./scenario.ts";

const runs = Number(process.env["MODEL_RUNS"] ?? 80);

function runOf(seed: number, rules: Rules): Outcome {
  const scenario = scenarioOf(seed, 3000, seed % 2 === 0 ? "disks" : "any");
  const rates = { ...scenario.rates, hang: seed % 3, deny: 1.5, watch: 60, launch: 30 };
  return run({ ...scenario, byEvidence: true, rates: { ...rates, copyVolume: 0 } }, rules);
}

it("all invariants hold, and no volume is given up wrongly", () => {
  const sums = { abandoned: 0, generations: 0 };
  for (let seed = 1; seed <= runs; seed += 1) {
    const outcome = runOf(seed, realRules);
    if (outcome.violation !== undefined) throw new Error(explain(outcome, realRules));
    sums.abandoned += outcome.counts.abandoned;
    sums.generations += outcome.counts.generations;
  }
  expect(sums.abandoned).toBeGreaterThan(runs / 10);
  expect(sums.generations).toBeGreaterThan(runs / 4);
}, 3_600_000);

type Unknown = Extract<LossEvidence, { kind: "unknown" }>;

const denying = (change: (evidence: Unknown) => LossEvidence): Rules => ({
  ...realRules,
  lossSeconds: (evidence, recovery) =>
    realRules.lossSeconds(evidence.kind === "unknown" ? change(evidence) : evidence, recovery),
});

const hanging = (change: (facts: HangFacts) => Partial<HangFacts>): Rules => ({
  ...realRules,
  hangAction: (facts) => realRules.hangAction({ ...facts, ...change(facts) }),
});

it.each<[string, number, Rules]>([
  ["a denial counts like a report", 6, denying(() => ({ kind: "reported" }))],
  ["a young volume counts like an old one", 6, denying((each) => ({ ...each, usedSeconds: 1000 }))],
  ["an EC2 that knows nothing is believed", 6, denying((each) => ({ ...each, knowsOthers: true }))],
  [
    "a volume is given up without a quorum",
    6,
    hanging(({ rosterSize }) => ({ serving: rosterSize })),
  ],
  ["a volume is given up on its first machine", 7, hanging(() => ({ hungBefore: true }))],
  ["a short stall costs a machine", 7, hanging(({ seconds }) => ({ seconds: seconds + 90 }))],
  ["a volume that hangs is never given up", 7, hanging(() => ({ hungBefore: false }))],
  [
    "the early roll call does not wait for a silent member",
    5,
    deciding((action, facts) =>
      action.kind === "wait" &&
      facts.record.kind === "present" &&
      facts.record.record.phase === "open" &&
      noQuorumCanReturn(facts, facts.record.record)
        ? { kind: "callRoll", record: facts.record.record }
        : action,
    ),
  ],
])(
  "finds out when %s",
  (_, breaks, rules) => {
    for (let seed = 1; seed <= 400; seed += 1) {
      const { violation } = runOf(seed, rules);
      if (violation !== undefined) {
        expect(violation.invariant).toBe(breaks);
        return;
      }
    }
    throw new Error("not found out");
  },
  300_000,
);
