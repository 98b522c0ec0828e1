/** Decides which steps of a test run start, and remembers between runs what has yet to pass. */

import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import pMap from "p-map";
import { readFinishedFiles } from "./fileList.ts";
import { getStepFile, type TestStep, type TestStepOutcome } from "./testStep.ts";

/** Steps that start in their order. A stage begins when the one before it has ended. */
export interface TestStage {
  readonly name: string;
  readonly steps: readonly TestStep[];
  /** How many of the steps run at once; one by default. */
  readonly atOnce?: number;
  /** Whether a failure keeps the later stages from starting. Its own steps all run. */
  readonly stopsRun?: boolean;
}

/** Returns the outcomes of the steps that ran. */
export async function runTestStages(
  stages: readonly TestStage[],
  runStep: (step: TestStep) => Promise<TestStepOutcome>,
): Promise<Map<TestStep, TestStepOutcome>> {
  const outcomes = new Map<TestStep, TestStepOutcome>();
  for (const { steps, atOnce = 1, stopsRun = false } of stages) {
    const wanted = steps.filter(({ skip }) => !skip);
    await pMap(wanted, async (step) => outcomes.set(step, await runStep(step)), {
      concurrency: atOnce,
    });
    if (stopsRun && wanted.some((step) => outcomes.get(step)?.failed !== 0)) break;
  }
  return outcomes;
}

/** A step has yet to pass while `folder` has its list of finished files. This starts empty ones. */
export function markStepsPending(folder: string, steps: readonly TestStep[]): void {
  mkdirSync(folder, { recursive: true });
  for (const step of steps) if (!step.skip) writeFileSync(getStepFile(folder, step), "");
}

function selectPendingFiles(folder: string, step: TestStep): TestStep {
  const finished = readFinishedFiles(getStepFile(folder, step));
  // A file's last result counts.
  const hasPassed = new Map(finished.map((each) => [each.file, each.hasPassed]));
  const files = step.files?.filter((file) => hasPassed.get(file) !== true) ?? [];
  // If no file is to blame, the runner itself has failed, and the whole step runs.
  return files.length === 0 ? step : { ...step, files };
}

/** Keeps the steps and files that have failed, were interrupted, or never started. */
export function selectPendingStages(folder: string, stages: readonly TestStage[]): TestStage[] {
  return stages.map((stage) => ({
    ...stage,
    steps: stage.steps
      .filter((step) => existsSync(getStepFile(folder, step)))
      .map((step) => selectPendingFiles(folder, step)),
  }));
}
