/** Runs `make test`, one suite of test/suites.tsv or the named files, and sums up the results. */

import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildNamedFileSteps, TestSelectionError } from "./testRunner/namedFiles.ts";
import { formatCostliestFiles, readHostSeconds } from "./testRunner/testCost.ts";
import { otherLabSkipReason } from "./testRunner/testResults.ts";
import { recordFailedFiles, runTestStages } from "./testRunner/testStages.ts";
import {
  getStepFile,
  runTestStep,
  type TestStep,
  type TestStepOutcome,
} from "./testRunner/testStep.ts";
import { buildSuiteStages, failedFilesFolder } from "./testRunner/testSuites.ts";

const [suite, ...paths] = process.argv.slice(2);
/** A long suite goes on after a failure, because it runs unattended. */
const isPartOfMakeTest =
  paths.length === 0 && (suite === undefined || ["unit", "quick", "failed"].includes(suite));
const scratchFolder = mkdtempSync(join(tmpdir(), "etcd-cluster-test-"));
const resultsFolder = paths.length === 0 ? process.env["TEST_RESULTS_DIR"] : undefined;
const costFile = join(resultsFolder || scratchFolder, "costs.tsv");

/** Runs a step, unless an earlier run with the same TEST_RESULTS_DIR has recorded its result. */
async function runStepOnce(step: TestStep): Promise<TestStepOutcome> {
  const file = resultsFolder && getStepFile(resultsFolder, step);
  if (file && existsSync(file)) return JSON.parse(readFileSync(file, "utf8")) as TestStepOutcome;
  const outcome = await runTestStep(step, scratchFolder, costFile);
  if (isPartOfMakeTest) recordFailedFiles(failedFilesFolder, step, outcome);
  if (file) writeFileSync(file, JSON.stringify(outcome));
  return outcome;
}

function printList(title: string, lines: readonly string[]): void {
  if (lines.length > 0) console.log(`\n${title}:\n${lines.join("\n")}`);
}

/** Repeats the failures after the last step, so that they are not lost in a long output. */
function printSummary(steps: readonly TestStep[], outcomes: Map<TestStep, TestStepOutcome>): void {
  const ran = [...outcomes].map(([{ name }, outcome]) => ({ name, ...outcome }));
  printList("Skipped", [
    ...steps.flatMap(({ name, skip }) => (skip ? `${name} (${skip})` : [])),
    ...ran.flatMap(({ name, skipped }) =>
      skipped
        .filter((text) => !text.includes(otherLabSkipReason))
        .map((text) => `${name}: ${text}`),
    ),
  ]);
  printList(
    "Not started",
    steps.filter((step) => !step.skip && !outcomes.has(step)).map(({ name }) => name),
  );
  const broken = ran.filter(({ failed }) => failed > 0);
  printList(
    isPartOfMakeTest ? "Failed (`make test-failed` repeats these)" : "Failed",
    broken.flatMap(({ name, failures }) =>
      (failures.length > 0 ? failures : ["(see above)"]).map((text) => `${name}: ${text}`),
    ),
  );
  const sum = (key: "passed" | "failed"): number => ran.reduce((all, each) => all + each[key], 0);
  console.log(`\n${sum("passed")} passed, ${sum("failed")} failed`);
  process.exitCode = broken.length === 0 ? 0 : 1;
}

const hostSecondsAtStart = readHostSeconds();
try {
  // npm runs scripts in the package's root, and puts the caller's folder into INIT_CWD.
  const cwd = process.env["INIT_CWD"] ?? process.cwd();
  const stages =
    paths.length > 0
      ? [{ steps: buildNamedFileSteps(paths, cwd) }]
      : await buildSuiteStages(suite, scratchFolder);
  const steps = stages.flatMap((stage) => stage.steps);
  if (suite === "failed" && steps.length === 0) console.log("No failed test is on record.");
  const outcomes = await runTestStages(stages, isPartOfMakeTest, runStepOnce);
  if (suite === undefined || suite === "quick")
    process.stdout.write(formatCostliestFiles(costFile, readHostSeconds() - hostSecondsAtStart));
  if (suite === "failed" && steps.length > 0)
    console.log("\nThe steps after a failure have not run: finish with `make test`.");
  printSummary(steps, outcomes);
} catch (error) {
  console.error(error instanceof TestSelectionError ? error.message : error);
  console.log("\n0 passed, 1 failed");
  process.exitCode = 1;
} finally {
  rmSync(scratchFolder, { recursive: true, force: true });
}
