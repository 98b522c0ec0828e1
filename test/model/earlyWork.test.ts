/** Tests sources that are prepared before the roll call, in the simulated cluster. */

import { scaleDeadline } from "../support/deadline.ts";
import { order } from "./broken.ts";
import { explain } from "./explain.ts";
import { realRules, type Rules } from "./rules.ts";
import { run, type Outcome } from "./run.ts";
import { scenarioOf } from "./scenario.ts";
import { findViolation } from "./search.ts";

const runs = Number(process.env["MODEL_RUNS"] ?? 40);

/** EC2 lists no volume, so a member prepares a source whenever it has no quorum. */
function runOf(seed: number, rules: Rules): Outcome {
  const scenario = scenarioOf(seed, 3000, "disks");
  const rates = { ...scenario.rates, killEtcd: 3, damage: 0, s3: 0 };
  const changes = { rates, size: 3, s3Lossy: 0, byEvidence: true, listsNoVolumes: true };
  return run({ ...scenario, ...changes, recovery: "automatic" }, rules);
}

it.each([
  ["is discarded when a quorum returns", realRules],
  ["outlasts a quorum that the agent has missed", order({ discardEarly: false })],
])(
  "all invariants hold if an early source %s",
  (_, rules) => {
    let used = 0;
    for (let seed = 1; seed <= runs; seed += 1) {
      const outcome = runOf(seed, rules);
      if (outcome.violation !== undefined) throw new Error(explain(outcome, rules));
      used += outcome.counts.earlyGenerations;
    }
    expect(used).toBeGreaterThan(runs / 10);
  },
  scaleDeadline(3_600_000),
);

it(
  "finds out when an early source is used although the log has grown since",
  () => {
    const rules = order({ discardEarly: false, earlyRank: false });
    expect(findViolation(runOf, rules, 5).invariant).toBe(6);
  },
  scaleDeadline(300_000),
);
