/** Tests a value that is silently wrong on one member, in the simulated cluster. */

import type { AgentFacts } from "../../scripts/agent/decisions/facts.ts";
import { scaleDeadline } from "../support/deadline.ts";
import { believing, deciding } from "./broken.ts";
import { explain } from "./explain.ts";
import { realRules, type Rules } from "./rules.ts";
import { run, type Outcome } from "./run.ts";
import { scenarioOf } from "./scenario.ts";
import { findViolation } from "./search.ts";

const runs = Number(process.env["MODEL_RUNS"] ?? 16);

function runWithRot(seed: number, rules: Rules): Outcome {
  const scenario = scenarioOf(seed, 3000, seed % 2 === 0 ? "disks" : "any");
  const rates = { ...scenario.rates, rot: 2, copyVolume: 0, resize: 0, restore: 0 };
  return run({ ...scenario, size: seed % 4 === 0 ? 5 : 3, byEvidence: true, rates }, rules);
}

it(
  "only a majority convicts, and the cluster ends with one value or asks an operator",
  () => {
    const ends = new Set<string>();
    for (let seed = 1; seed <= runs; seed += 1) {
      const outcome = runWithRot(seed, realRules);
      if (outcome.violation !== undefined) throw new Error(explain(outcome, realRules));
      ends.add(outcome.end);
    }
    expect([...ends]).toEqual(expect.arrayContaining(["service", "wait:damaged"]));
  },
  scaleDeadline(3_600_000),
);

function omitFact(facts: AgentFacts, name: "mismatch" | "othersDiffer"): AgentFacts {
  return { ...facts, live: { ...facts.live, [name]: undefined } };
}

/** Every member reports the same hash. */
function equalizeHashes(facts: AgentFacts): AgentFacts {
  const reports = facts.roll.reports.map((report) => {
    const hashes = report.keys?.hashes?.map((each) => ({ ...each, hash: "7" }));
    return report.keys && hashes ? { ...report, keys: { ...report.keys, hashes } } : report;
  });
  return { ...facts, roll: { ...facts.roll, reports } };
}

it.each<[string, number, Rules, knownSeed: number]>([
  [
    "one peer convicts",
    10,
    deciding((action, { live }) =>
      live.mismatch === undefined ? action : { kind: "markCorrupt", because: live.mismatch.reason },
    ),
    3,
  ],
  ["a mismatch is ignored", 7, believing((facts) => omitFact(facts, "mismatch")), 7],
  [
    "a member rejoins members that differ",
    10,
    believing((facts) => omitFact(facts, "othersDiffer")),
    22,
  ],
  [
    "a source is chosen without comparing",
    10,
    believing((facts) =>
      facts.roll.attestations.length === 5 &&
      facts.roll.attestations.filter(({ data }) => data && data.damage === undefined).length < 3
        ? equalizeHashes(facts)
        : facts,
    ),
    32,
  ],
])(
  "finds out when %s",
  (_, breaks, rules, knownSeed) => {
    expect(findViolation(runWithRot, rules, knownSeed).invariant).toBe(breaks);
  },
  scaleDeadline(300_000),
);
