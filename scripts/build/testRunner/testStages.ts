/** Decides which steps of a test run start, and keeps the list of failed files between runs. */

import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import pMap from "p-map";
import { getStepFile, type TestStep, type TestStepOutcome } from "./testStep.ts";

/** Steps that start in their order. A stage begins when the one before it has ended. */
export interface TestStage {
  readonly steps: readonly TestStep[];
  /** How many of the steps run at once; one by default. */
  readonly atOnce?: number;
}

/** Returns the outcomes of the steps that ran. Running steps may finish after another has failed. */
export async function runTestStages(
  stages: readonly TestStage[],
  stopsAtFailure: boolean,
  runStep: (step: TestStep) => Promise<TestStepOutcome>,
): Promise<Map<TestStep, TestStepOutcome>> {
  const outcomes = new Map<TestStep, TestStepOutcome>();
  const runUnlessStopped = async (step: TestStep): Promise<void> => {
    if (stopsAtFailure && [...outcomes.values()].some(({ failed }) => failed > 0)) return;
    outcomes.set(step, await runStep(step));
  };
  for (const { steps, atOnce = 1 } of stages) {
    const wanted = steps.filter(({ skip }) => !skip);
    await pMap(wanted, runUnlessStopped, { concurrency: atOnce });
  }
  return outcomes;
}

/** Remembers a step's failed files until the step passes. */
export function recordFailedFiles(folder: string, step: TestStep, outcome: TestStepOutcome): void {
  mkdirSync(folder, { recursive: true });
  if (outcome.failed === 0) rmSync(getStepFile(folder, step), { force: true });
  else writeFileSync(getStepFile(folder, step), outcome.failedFiles.join("\n"));
}

/** Returns the steps that failed when they last ran, each with only its failed files. */
export function selectFailedSteps(folder: string, stages: readonly TestStage[]): TestStep[] {
  return stages
    .flatMap(({ steps }) => steps)
    .filter((step) => existsSync(getStepFile(folder, step)))
    .map((step) => {
      // If the failed files were renamed since, the whole step runs.
      const files = readFileSync(getStepFile(folder, step), "utf8").split("\n").filter(existsSync);
      return files.length === 0 ? step : { ...step, files };
    });
}
