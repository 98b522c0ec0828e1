/** Tests that the simulation detects every rule that is broken on purpose. */

import { scaleDeadline } from "../support/deadline.ts";
import type { Rules } from "./rules.ts";
import { run } from "./run.ts";
import { scenarioOf } from "./scenario.ts";
import { findViolation } from "./search.ts";
import { variants } from "./variants.ts";

/**
 * Every variant has to be found out: with the seed that is known to show it, or, should the model
 * have changed since, within some hundred others. MODEL_VARIANT=<part of a name> runs some of them
 * only, MODEL_SHOW=1 prints the seeds.
 */
const runs = Number(process.env["MODEL_VARIANT_RUNS"] ?? 400);
const only = process.env["MODEL_VARIANT"] ?? "";

describe("the model detects", () => {
  it.each(variants.filter(({ name }) => name.includes(only)))(
    "$name",
    ({ breaks, rules, profile, near, scenarioSeed }) => {
      // These have gone through enough before everything becomes well.
      const brief = profile === "cut" || profile === "crowd";
      const runWith = (seed: number, each: Rules) =>
        run({ ...scenarioOf(scenarioSeed ?? seed, 3000, profile), seed }, each, { brief });
      expect(breaks).toContain(findViolation(runWith, rules, near, runs).invariant);
    },
    scaleDeadline(300_000),
  );
});
