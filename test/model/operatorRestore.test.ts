/** Tests an operator's restore of a cluster that serves, in the simulated cluster. */

import type { AgentFacts } from "../../scripts/agent/decisions/facts.ts";
import { scaleDeadline } from "../support/deadline.ts";
import { believing } from "./broken.ts";
import { explain } from "./explain.ts";
import { realRules, type Rules } from "./rules.ts";
import { run, type Outcome } from "./run.ts";
import { scenarioOf } from "./scenario.ts";
import { findViolation } from "./search.ts";

const runs = Number(process.env["MODEL_RUNS"] ?? 80);

function runOf(seed: number, rules: Rules): Outcome {
  const scenario = scenarioOf(seed, 3000, seed % 2 === 0 ? "restore" : "agents");
  const rates = {
    ...scenario.rates,
    goBack: 20,
    backup: 10,
    operator: 200,
    time: 3,
    restore: 0,
    resize: 0,
    // A cluster that never has a quorum shows nothing here.
    ...(seed % 3 === 0 ? {} : { s3: 0, partition: 0, killEtcd: 0.5, launch: 60, loseVolume: 0 }),
  };
  return run({ ...scenario, rates }, rules);
}

it(
  "all invariants hold, whenever the operator's command is killed",
  () => {
    let whileServing = 0;
    for (let seed = 1; seed <= runs; seed += 1) {
      const outcome = runOf(seed, realRules);
      if (outcome.violation !== undefined) throw new Error(explain(outcome, realRules));
      whileServing += outcome.counts.restoresWhileServing;
    }
    expect(whileServing).toBeGreaterThan(runs / 4);
  },
  scaleDeadline(3_600_000),
);

const requested = (change: (facts: AgentFacts) => AgentFacts["self"]["restoreRequest"]): Rules =>
  believing((facts) => ({ ...facts, self: { ...facts.self, restoreRequest: change(facts) } }));

const switching = (switchStep: Rules["switchStep"]): Rules => ({ ...realRules, switchStep });

it.each<[string, number[], Rules, knownSeed: number]>([
  [
    "a member with a quorum stops for the bucket alone",
    [8],
    requested(({ record, live, self }) =>
      record.kind === "present" && live.quorum
        ? { generation: record.record.generation, isAbandoned: false }
        : self.restoreRequest,
    ),
    17,
  ],
  [
    "a request outlives its command",
    [7, 8],
    requested(
      ({ self: { restoreRequest } }) => restoreRequest && { ...restoreRequest, isAbandoned: false },
    ),
    3,
  ],
  [
    "the switch does not wait for every member",
    [5],
    switching((record, attestations, _, request) =>
      realRules.switchStep(
        record,
        attestations,
        record.roster.slice(1).map(({ name }) => name),
        request,
      ),
    ),
    1,
  ],
])(
  "finds out when %s",
  (_, breaks, rules, knownSeed) => {
    expect(breaks).toContain(findViolation(runOf, rules, knownSeed).invariant);
  },
  scaleDeadline(300_000),
);
