/** Runs one step of a test run, and counts its results. */

import { existsSync, readFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { execa } from "execa";
import { nodeCompileCacheFolder } from "../../../lab/paths.ts";
import {
  countStepResults,
  listFailedJestFiles,
  parseJestReport,
  parseTapReport,
  type TestStepResults,
} from "./testResults.ts";

export const repositoryRoot = join(import.meta.dirname, "../../..");

/** One program that a test run starts. */
export interface TestStep {
  readonly name: string;
  readonly command: readonly [string, ...string[]];
  /** The test runner that the command starts. Any other program counts as one test. */
  readonly runner?: "jest" | "node";
  /** The runner's test files. Without any, Jest finds them itself. */
  readonly files?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** Why the step cannot run on this host; it is then listed as skipped. */
  readonly skip?: string | false;
  /** Prints the output when the step has ended, so that steps that run at once do not mix theirs. */
  readonly buffersOutput?: boolean;
  /** Prints how many files have run, and the failures, instead of a line for every test. */
  readonly isQuiet?: boolean;
  /** Printed if the step fails. */
  readonly failureHint?: string;
}

export interface TestStepOutcome extends TestStepResults {
  /** Empty if the step has passed, or has failed as a whole. */
  readonly failedFiles: readonly string[];
}

export function getStepFile(folder: string, { name }: TestStep): string {
  return join(folder, `${name.replaceAll("/", "_")}.report`);
}

function listReportFlags({ runner, isQuiet }: TestStep, report: string): string[] {
  if (runner === undefined) return [];
  // Jest's reporter `agent` prints only the files that fail. It has nothing to do with our agent.
  const jestReporter = `--reporters=${isQuiet ? "agent" : "default"}`;
  if (runner === "jest") return [jestReporter, "--ci", "--json", `--outputFile=${report}`];
  return [
    "--import=./scripts/build/testRunner/testCost.ts",
    `--test-reporter=${isQuiet ? "./scripts/build/testRunner/quietReporter.ts" : "spec"}`,
    "--test-reporter-destination=stdout",
    "--test-reporter=tap",
    `--test-reporter-destination=${report}`,
  ];
}

const readIfWritten = (file: string): string =>
  existsSync(file) ? readFileSync(file, "utf8") : "";

const progressIntervalMs = 20_000;

/** Prints how many files a runner has listed as finished, until the returned timer is cleared. */
function startProgress({ name }: TestStep, finishedList: string): NodeJS.Timeout {
  return setInterval(() => {
    console.log(`   ${name}: ${readIfWritten(finishedList).split("\n").length - 1} files done`);
  }, progressIntervalMs);
}

/** Jest announces its report, which is a temporary file. */
function createReportLineFilter(report: string): (line: unknown) => Generator<string> {
  return function* (line) {
    if (!String(line).endsWith(basename(report))) yield String(line);
  };
}

/** @param folder takes the runner's report */
export async function runTestStep(
  step: TestStep,
  folder: string,
  costFile: string,
): Promise<TestStepOutcome> {
  const { name, runner, files = [] } = step;
  const [program, ...args] = step.command;
  const report = getStepFile(folder, step);
  const passedList = `${report}.passed`;
  const finishedList = `${report}.finished`;
  const started = performance.now();
  console.log(`\n== ${name}`);
  const progress = step.isQuiet ? startProgress(step, finishedList) : undefined;
  const stderr = step.isQuiet ? ([createReportLineFilter(report), "inherit"] as const) : "inherit";
  const result = await execa(program, [...args, ...listReportFlags(step, report), ...files], {
    cwd: repositoryRoot,
    preferLocal: true,
    stdin: "ignore",
    reject: false,
    env: {
      NODE_NO_WARNINGS: "1",
      // The compile cache saves time, because the tests start the same programs hundreds of times.
      NODE_COMPILE_CACHE: nodeCompileCacheFolder,
      TEST_RESULTS_DIR: undefined,
      TEST_COST_FILE: costFile,
      TEST_PASSED_FILE: passedList,
      TEST_FINISHED_FILE: finishedList,
      ...step.env,
    },
    all: true,
    buffer: step.buffersOutput ?? false,
    ...(step.buffersOutput ? {} : ({ stdout: "inherit", stderr } as const)),
  });
  clearInterval(progress);
  if (result.all) console.log(result.all);
  const written = readIfWritten(report);
  const parse = runner && { jest: parseJestReport, node: parseTapReport }[runner];
  const count = countStepResults(result.exitCode === 0, parse, written);
  const seconds = ((performance.now() - started) / 1000).toFixed(1);
  console.log(`== ${name}: ${count.passed} passed, ${count.failed} failed (${seconds} s)`);
  if (count.failed > 0 && step.failureHint !== undefined) console.log(step.failureHint);
  // A TAP report names the file that defines a test, which may be a harness and not the test file.
  const passedFiles = readIfWritten(passedList).split("\n");
  const failedFiles =
    runner === "jest"
      ? listFailedJestFiles(written)
      : files.filter((file) => !passedFiles.includes(resolve(repositoryRoot, file)));
  return { ...count, failedFiles };
}
