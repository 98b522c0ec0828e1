/** Searches the seeds for a run in which a rule that was broken on purpose does harm. */

import type { Violation } from "./ledger.ts";
import { realRules, type Rules } from "./rules.ts";
import type { Outcome } from "./run.ts";

/**
 * Returns the first violation under `rules`, and checks that the real rules pass the same run.
 * @param known a seed that has shown it. The others are tried only if the model has changed since;
 * MODEL_SHOW=1 prints the one that shows it now.
 */
export function findViolation(
  runWith: (seed: number, rules: Rules) => Outcome,
  rules: Rules,
  known = 1,
  runs = 400,
): Violation {
  for (const seed of new Set([known, ...Array.from({ length: runs }, (_, at) => at + 1)])) {
    const { violation } = runWith(seed, rules);
    if (violation === undefined) continue;
    if (process.env["MODEL_SHOW"] !== undefined) {
      const { currentTestName = "" } = expect.getState();
      process.stdout.write(`${currentTestName}: seed ${seed}: ${violation.message}\n`);
    }
    expect(runWith(seed, realRules).violation).toBeUndefined();
    return violation;
  }
  throw new Error(`not found out within ${runs} runs`);
}
