/** Checks the invariants over many random runs of the simulated cluster. */

import { explain } from "./explain.ts";
import { realRules } from "./rules.ts";
import { run, runSeed, type Outcome } from "./run.ts";
import { profiles, type Profile, type Scenario } from "./scenario.ts";

/**
 * The real decisions (nextAction.ts, quorumLoss.ts, resize.ts, recordChanges.ts) against a
 * simulated world, with the invariants of docs/internals/invariants.md checked at every step.
 * Without settings the seeds are always the same ones.
 *
 * MODEL_SEED, MODEL_RUNS, MODEL_STEPS: other seeds, more of them, longer ones. MODEL_PROFILE: one
 * kind of runs only. MODEL_SCENARIO: the one that a failure printed.
 */
const env = process.env;
const first = Number(env["MODEL_SEED"] ?? 1);
const runs = Number(env["MODEL_RUNS"] ?? 80);
const steps = Number(env["MODEL_STEPS"] ?? 3000);
const profile = profiles.find((each): each is Profile => each === env["MODEL_PROFILE"]);

const total = { steps: 0, acknowledged: 0, lost: 0, generations: 0, rollCalls: 0 };
const ends = new Map<string, number>();

function check(outcome: Outcome): void {
  total.steps += outcome.steps;
  total.acknowledged += outcome.counts.acknowledged;
  total.lost += outcome.counts.lost;
  total.generations += outcome.counts.generations;
  total.rollCalls += outcome.counts.rollCalls;
  ends.set(outcome.end, (ends.get(outcome.end) ?? 0) + 1);
  if (outcome.violation !== undefined) {
    throw new Error(explain(outcome, realRules));
  }
}

if (env["MODEL_SCENARIO"] === undefined) {
  it(
    `holds in ${runs} runs from seed ${first} on`,
    () => {
      const started = performance.now();
      for (let seed = first; seed < first + runs; seed += 1) {
        check(runSeed(seed, steps, realRules, profile === undefined ? {} : { profile }));
      }
      const seconds = (performance.now() - started) / 1000;
      console.log(
        `model: ${JSON.stringify({ ...total, perSecond: Math.round(total.steps / seconds), ...Object.fromEntries(ends) })}`,
      );
    },
    24 * 3_600_000,
  );

  if (runs >= 80 && profile === undefined) {
    it("in over a million steps for every 240 runs, with something to decide", () => {
      const share = Math.min(runs / 240, 1);
      expect(total.steps).toBeGreaterThan(share * 1_000_000);
      expect(total.acknowledged).toBeGreaterThan(share * 2000);
      expect(total.rollCalls).toBeGreaterThan(share * 300);
      expect(total.generations).toBeGreaterThan(share * 80);
      expect([...ends.keys()]).toContain("service");
    });
  }

  it("the same seed gives the same run", () => {
    const twice = [1, 2].map(() => runSeed(7, 1500, realRules, { traced: true }));
    expect(twice[0]?.trace?.length).toBeGreaterThan(1000);
    expect(twice[0]).toEqual(twice[1]);
  });
} else {
  it("the given scenario holds", () => {
    check(run(JSON.parse(env["MODEL_SCENARIO"] ?? "") as Scenario, realRules));
  });
}
