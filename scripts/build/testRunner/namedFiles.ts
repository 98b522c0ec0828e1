/** Turns the arguments of `npm test -- FILE…` into test steps. */

import { existsSync, globSync, realpathSync, statSync } from "node:fs";
import { basename, relative, resolve } from "node:path";
import { TestSelectionError } from "./chosen.ts";
import { readTestSuites, type TestSuite } from "./suites.ts";
import { repositoryRoot, type TestStep } from "./testStep.ts";
import { buildNodeTestStep, commandTestStep, jestStep, slowLabTests } from "./testSuites.ts";

const isWithin = (file: string, path: string): boolean =>
  path === "" || file === path || file.startsWith(`${path}/`);

/** Resolves an argument from the folder where it was typed, or else from the checkout's root. */
function findTestFiles(argument: string, cwd: string, testFiles: readonly string[]): string[] {
  if (argument.startsWith("-")) {
    throw new TestSelectionError(
      `${argument}: \`npm test\` takes only test files and folders. For options, use \`npx jest\` ` +
        "in test/model and test/unit, and `node_modules/.bin/node --test` in test/unit/cli and elsewhere.",
    );
  }
  const path = [cwd, repositoryRoot].map((from) => resolve(from, argument)).find(existsSync);
  if (path === undefined) throw new TestSelectionError(`${argument}: no such file or folder`);
  const fromRoot = relative(repositoryRoot, realpathSync(path));
  const files = testFiles.filter((file) => isWithin(file, fromRoot));
  if (files.length > 0) return files;
  const problem = statSync(path).isDirectory() ? "has no test file" : "is not a test file";
  throw new TestSelectionError(
    `${argument} ${problem}: those are this checkout's test/**/*.test.ts`,
  );
}

/** Returns the command for a file that needs root and a lab, or undefined for any other file. */
function findMakeCommand(file: string, suites: readonly TestSuite[]): string | undefined {
  const name = basename(file, ".test.ts");
  if (isWithin(file, "test/e2e/examples")) return `make test-examples EXAMPLE=${name}`;
  if (isWithin(file, "test/bench/journal")) return `make test-journal JOURNAL=${name}`;
  if (isWithin(file, "test/e2e/lab"))
    return slowLabTests.includes(file) ? "make test-repetitions" : "make test";
  const suite = suites.find(({ path }) => path !== "" && isWithin(file, path));
  return suite?.needs.startsWith("root") ? `make test-${suite.name}` : undefined;
}

function assertNoneNeedsLab(files: readonly string[]): void {
  const suites = readTestSuites(repositoryRoot);
  const lines = files.flatMap((file) => {
    const command = findMakeCommand(file, suites);
    return command === undefined ? [] : `${file} needs root: run \`${command}\``;
  });
  if (lines.length > 0) throw new TestSelectionError(lines.join("\n"));
}

/**
 * Builds a step for each runner that the named files need.
 *
 * @throws TestSelectionError unless all of them can run
 */
export function buildNamedFileSteps(args: readonly string[], cwd: string): TestStep[] {
  const testFiles = globSync("test/**/*.test.ts", {
    cwd: repositoryRoot,
    exclude: ["**/node_modules"],
  }).sort();
  const files = [...new Set(args.flatMap((argument) => findTestFiles(argument, cwd, testFiles)))];
  assertNoneNeedsLab(files);
  const { cli, unit, other } = Object.groupBy(files, (file) => {
    if (isWithin(file, "test/unit/cli")) return "cli";
    return isWithin(file, "test/unit") || isWithin(file, "test/model") ? "unit" : "other";
  });
  const steps: TestStep[] = [
    { ...jestStep, files: unit ?? [] },
    { ...commandTestStep, files: cli ?? [] },
    {
      // These files take turns on the host's loopback addresses, and download what they lack.
      ...buildNodeTestStep("integration tests", other ?? [], ["--test-concurrency=1"]),
      ...(process.getuid?.() !== 0 && {
        failureHint: "If a test needs mounts or namespaces, run the same command as root.",
      }),
    },
  ];
  return steps.filter((step) => step.files?.length !== 0);
}
