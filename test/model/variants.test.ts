/** Tests that the simulation detects every rule that is broken on purpose. */

import { scaleDeadline } from "../support/deadline.ts";
import { realRules } from "./rules.ts";
import { run } from "./run.ts";
import { scenarioOf } from "./scenario.ts";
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
    ({ name, breaks, rules, profile, near, scenarioSeed }) => {
      const seeds = [near ?? 1, ...Array.from({ length: runs }, (_, at) => at + 1)];
      for (const seed of seeds) {
        const scenario = { ...scenarioOf(scenarioSeed ?? seed, 3000, profile), seed };
        const options = {
          // These have gone through enough before everything becomes well.
          brief: profile === "cut" || profile === "crowd",
        };
        const { violation } = run(scenario, rules, options);
        if (violation !== undefined) {
          if (process.env["MODEL_SHOW"] !== undefined) {
            process.stdout.write(`${name}: seed ${seed}: ${violation.message}\n`);
          }
          expect(breaks).toContain(violation.invariant);
          // And it is the broken clause that did it.
          expect(run(scenario, realRules, options).violation).toBeUndefined();
          return;
        }
      }
      throw new Error(`not found out within ${runs} runs`);
    },
    scaleDeadline(300_000),
  );
});
