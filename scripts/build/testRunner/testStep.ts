/** Runs one step of a test run, and counts its results. */

import { existsSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { execa } from "execa";
import { nodeCompileCacheFolder } from "../../../lab/paths.ts";
import { readFinishedFiles, type FinishedFile } from "./fileList.ts";
import {
  countStepResults,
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
  /** The runner's test files. */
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
  readonly files: readonly FinishedFile[];
  /** In milliseconds since 1970. */
  readonly beganAt: number;
  readonly endedAt: number;
}

export function getStepFile(folder: string, { name }: TestStep): string {
  return join(folder, `${name.replaceAll("/", "_")}.report`);
}

function listReportFlags({ runner, isQuiet }: TestStep, report: string): string[] {
  if (runner === undefined) return [];
  // Jest's reporter `agent` prints only the files that fail. It has nothing to do with our agent.
  if (runner === "jest") {
    return [
      `--reporters=${isQuiet ? "agent" : "default"}`,
      "--reporters=./scripts/build/testRunner/jestFileReporter.ts",
      "--ci",
      "--json",
      `--outputFile=${report}`,
      // Jest would read the paths as patterns.
      "--runTestsByPath",
    ];
  }
  return [
    "--import=./scripts/build/testRunner/testCost.ts",
    `--test-reporter=${isQuiet ? "./scripts/build/testRunner/quietReporter.ts" : "spec"}`,
    "--test-reporter-destination=stdout",
    "--test-reporter=./scripts/build/testRunner/fileReporter.ts",
    "--test-reporter-destination=stdout",
    "--test-reporter=tap",
    `--test-reporter-destination=${report}`,
  ];
}

const readIfWritten = (file: string): string =>
  existsSync(file) ? readFileSync(file, "utf8") : "";

const progressIntervalMs = 20_000;

/** Prints how many files a runner has listed as finished, until the returned timer is cleared. */
function startProgress(
  { name, files = [] }: TestStep,
  listFinished: () => unknown[],
): NodeJS.Timeout {
  return setInterval(() => {
    console.log(`   ${name}: ${listFinished().length} of ${files.length} files done`);
  }, progressIntervalMs);
}

/** Jest announces its report, which is a temporary file. */
function createReportLineFilter(report: string): (line: unknown) => Generator<string> {
  return function* (line) {
    if (!String(line).endsWith(basename(report))) yield String(line);
  };
}

/**
 * @param folder takes the runner's report
 * @param fileList gets a line for each file that has finished, after those that it has
 */
export async function runTestStep(
  step: TestStep,
  folder: string,
  costFile: string,
  fileList = `${getStepFile(folder, step)}.files`,
): Promise<TestStepOutcome> {
  const { name, runner, files = [] } = step;
  const [program, ...args] = step.command;
  const report = getStepFile(folder, step);
  const earlierCount = readFinishedFiles(fileList).length;
  const listFinished = (): FinishedFile[] => readFinishedFiles(fileList).slice(earlierCount);
  const beganAt = Date.now();
  console.log(`\n== ${name}`);
  const progress = step.isQuiet ? startProgress(step, listFinished) : undefined;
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
      TEST_FILE_LIST: fileList,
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
  const endedAt = Date.now();
  const seconds = ((endedAt - beganAt) / 1000).toFixed(1);
  console.log(`== ${name}: ${count.passed} passed, ${count.failed} failed (${seconds} s)`);
  if (count.failed > 0 && step.failureHint !== undefined) console.log(step.failureHint);
  return { ...count, files: listFinished(), beganAt, endedAt };
}
