/** Runs `make test`, one suite of test/suites.tsv or the named files, and sums up the results. */

import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TestSelectionError } from "./testRunner/chosen.ts";
import { buildNamedFileSteps } from "./testRunner/namedFiles.ts";
import { readFileCosts, readHostSeconds } from "./testRunner/testCost.ts";
import { otherLabSkipReason } from "./testRunner/testResults.ts";
import { markStepsPending, runTestStages, type TestStage } from "./testRunner/testStages.ts";
import {
  getStepFile,
  runTestStep,
  type TestStep,
  type TestStepOutcome,
} from "./testRunner/testStep.ts";
import { buildSuiteStages, pendingStepsFolder } from "./testRunner/testSuites.ts";
import {
  describeCache,
  describeProcessor,
  formatFileTimes,
  formatStageTimes,
  listCacheEntries,
} from "./testRunner/testTimes.ts";

const [suite, ...paths] = process.argv.slice(2);
const isPartOfMakeTest =
  paths.length === 0 && (suite === undefined || ["unit", "quick", "failed"].includes(suite));
const scratchFolder = mkdtempSync(join(tmpdir(), "etcd-cluster-test-"));
const resultsFolder = paths.length === 0 ? process.env["TEST_RESULTS_DIR"] : undefined;
const costFile = join(resultsFolder || scratchFolder, "costs.tsv");
const atStart = { hostSeconds: readHostSeconds(), cacheEntries: listCacheEntries() };

/** Returns the outcome that an earlier run with the same TEST_RESULTS_DIR has recorded. */
function readRecordedOutcome(step: TestStep): TestStepOutcome | undefined {
  const file = resultsFolder && getStepFile(resultsFolder, step);
  if (!file || !existsSync(file)) return undefined;
  return JSON.parse(readFileSync(file, "utf8")) as TestStepOutcome;
}

async function runStep(step: TestStep): Promise<TestStepOutcome> {
  const pendingFile = isPartOfMakeTest ? getStepFile(pendingStepsFolder, step) : undefined;
  const outcome = await runTestStep(step, scratchFolder, costFile, pendingFile);
  if (pendingFile && outcome.failed === 0) rmSync(pendingFile, { force: true });
  if (resultsFolder) writeFileSync(getStepFile(resultsFolder, step), JSON.stringify(outcome));
  return outcome;
}

/** `npm test` leaves out the files and the cache, of which it builds nothing. */
function printTimes(stages: readonly TestStage[], outcomes: Map<TestStep, TestStepOutcome>): void {
  const isLong = suite !== "unit";
  if (isLong) console.log(`\n${formatFileTimes(outcomes, readFileCosts(costFile))}`);
  console.log(`\n${formatStageTimes(stages, outcomes)}`);
  const hostSeconds = (readHostSeconds() - atStart.hostSeconds).toFixed(0);
  console.log(`\n${describeProcessor()}; the host used ${hostSeconds} processor seconds`);
  if (isLong) console.log(describeCache(atStart.cacheEntries, listCacheEntries()));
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
    "Not started (`make test-failed` runs these)",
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

try {
  // npm runs scripts in the package's root, and puts the caller's folder into INIT_CWD.
  const cwd = process.env["INIT_CWD"] ?? process.cwd();
  const stages =
    paths.length > 0
      ? [{ name: "files", steps: buildNamedFileSteps(paths, cwd) }]
      : await buildSuiteStages(suite, scratchFolder);
  const steps = stages.flatMap((stage) => stage.steps);
  if (suite === "failed" && steps.length === 0) console.log("Nothing is left to repeat.");
  const newSteps = steps.filter((step) => readRecordedOutcome(step) === undefined);
  if (isPartOfMakeTest && suite !== "failed") markStepsPending(pendingStepsFolder, newSteps);
  const outcomes = await runTestStages(
    stages,
    async (step) => readRecordedOutcome(step) ?? runStep(step),
  );
  if (isPartOfMakeTest && outcomes.size > 0) printTimes(stages, outcomes);
  printSummary(steps, outcomes);
} catch (error) {
  console.error(error instanceof TestSelectionError ? error.message : error);
  console.log("\n0 passed, 1 failed");
  process.exitCode = 1;
} finally {
  rmSync(scratchFolder, { recursive: true, force: true });
}
