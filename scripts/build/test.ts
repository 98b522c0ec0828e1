/** Runs the steps of `make test` and the other test targets, and sums up the results. */

import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { execa } from "execa";
import { nodeCompileCacheFolder } from "../../lab/paths.ts";
import { chosen } from "../../test/e2e/lab/chosen.ts";
import {
  countStepResults,
  otherLabSkipReason,
  parseJestReport,
  parseTapReport,
  type TestStepResults,
} from "./testResults.ts";
import { formatCostliestFiles, readHostSeconds } from "./testCost.ts";
import { prepareParallelLabs, planParallelLabs } from "./parallelLabs.ts";
import { readTestSuites } from "./suites.ts";

const repositoryRoot = join(dirname(fileURLToPath(import.meta.url)), "..", "..");

/** One program that a test run starts, and how to count its results. */
interface TestStep {
  readonly name: string;
  readonly command: readonly [string, ...string[]];
  readonly env?: Readonly<Record<string, string>>;
  /**
   * How the step shares the host. `lab` steps start first and run one at a time. `processors` steps
   * run meanwhile, at low priority. `own lab` steps all run at once. Any other step has the host to
   * itself.
   */
  readonly takes?: "lab" | "processors" | "own lab";
  /** Why the step cannot run on this host; it is then listed as skipped. */
  readonly skip?: string | false;
  /** Reads the counts from the report file; a step without a report counts as one test. */
  readonly count?: (report: string) => TestStepResults;
}

/**
 * Tests that depend on etcd's behaviour: `make test` runs them with the default version,
 * `make test-etcd` with all minors.
 */
const etcdVersionSensitiveTests = [
  "agent/survivor",
  "agent/archive/logArchive",
  "agent/archive/prunedReplay",
  "agent/history/laterDatabase",
  "agent/history/restorePoint",
  "cli/migrate",
  "cli/migratePreflight",
  "cli/migrateFile",
  "cli/migrateRandom",
  "etcd/balancerCheck",
  "etcd/certificates",
  "etcd/modelAgainstEtcd",
].map((name) => `test/integration/${name}.test.ts`);

/**
 * Integration tests that only build and compare, so they need no root and can run while the lab
 * does.
 */
const packageBuildTests = ["checkout", "package", "reference", "schema"].map(
  (name) => `test/integration/package/${name}.test.ts`,
);

const testReportDir = mkdtempSync(join(tmpdir(), "etcd-cluster-test-"));

const costFile = join(process.env["TEST_RESULTS_DIR"] || testReportDir, "costs.tsv");

const getReportPath = (name: string): string =>
  join(testReportDir, `${name.replaceAll("/", "_")}.report`);

/**
 * Lists the tracked shell scripts. Golden ones have no shebang, so the unit tests run shellcheck on
 * those.
 */
async function listShellScripts(): Promise<string[]> {
  const { stdout } = await execa("git", ["ls-files", "*.sh", ".ci/run", ":!test/unit"], {
    cwd: repositoryRoot,
  });
  return stdout.split("\n").filter((path) => path !== "");
}

/**
 * Builds a step that runs `node --test`, with a readable report on the terminal and a TAP report in
 * a file.
 */
function buildNodeTestStep(
  name: string,
  files: readonly string[],
  options: readonly string[] = [],
): TestStep {
  return {
    name,
    command: [
      "node",
      "--disable-warning=ExperimentalWarning",
      "--import=./scripts/build/testCost.ts",
      "--test",
      ...options,
      "--test-reporter=spec",
      "--test-reporter-destination=stdout",
      "--test-reporter=tap",
      `--test-reporter-destination=${getReportPath(name)}`,
      ...files,
    ],
    count: parseTapReport,
  };
}

function listTestFiles(folder: string): string[] {
  if (folder.endsWith(".test.ts")) return [folder];
  return readdirSync(join(repositoryRoot, folder), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".test.ts"))
    .sort()
    .map((name) => join(folder, name));
}

const typeCacheFlags = ["--incremental", "--tsBuildInfoFile", "node_modules/.cache/types.json"];

/** The steps of `npm test`, which need no root. */
const unitTestSteps: TestStep[] = [
  {
    name: "types",
    command: ["npm", "run", "--silent", "typecheck", "--", ...typeCacheFlags],
    takes: "processors",
  },
  {
    name: "unit tests",
    command: ["jest", "--ci", "--json", `--outputFile=${getReportPath("unit tests")}`],
    takes: "processors",
    count: parseJestReport,
  },
  buildNodeTestStep("command tests", listTestFiles("test/unit/cli"), ["--test-concurrency=4"]),
];

/** Lint, unit and integration tests: everything that needs no lab machines. */
async function buildQuickTestSteps(): Promise<TestStep[]> {
  const checks: Record<string, TestStep["command"]> = {
    eslint: ["node", "scripts/build/testLint.ts"],
    structure: ["npm", "run", "--silent", "structure"],
    knip: ["knip", "--no-config-hints"],
    prettier: ["prettier", "--check", "--cache", "--log-level=warn", "."],
  };
  const hasShellcheck = !(await execa("shellcheck", ["--version"], { reject: false })).failed;
  const integration = ["test/integration", "test/e2e/clients"].flatMap(listTestFiles);
  return [
    ...Object.entries(checks).map(([name, command]): TestStep => ({
      name,
      command,
      takes: "processors",
    })),
    {
      name: "shellcheck",
      command: ["shellcheck", ...(await listShellScripts())],
      takes: "processors",
      skip: !hasShellcheck && "needs shellcheck",
    },
    { ...buildNodeTestStep("package", packageBuildTests), takes: "processors" },
    ...unitTestSteps,
    // Integration tests mostly wait for etcd and for timeouts, so five files run at once.
    {
      ...buildNodeTestStep(
        "integration tests",
        integration.filter((file) => !packageBuildTests.includes(file)),
        ["--test-concurrency=5"],
      ),
      // curl is the only client under test that needs no installation.
      env: { CLIENT: "curl" },
      skip: process.getuid?.() !== 0 && "need root, for mounts, namespaces and Debian packages",
    },
  ];
}

/** Tests that share the host's lab run one file after another, each in its own process. */
function buildLabTestSteps(folder: string): TestStep[] {
  return listTestFiles(folder).map((file) => buildNodeTestStep(file, [file]));
}

/** Runs one test file in as many parallel labs as `LABS` says. */
async function buildParallelLabSteps(file: string): Promise<TestStep[]> {
  const labs = planParallelLabs(process.env, mkdtempSync(join(testReportDir, "claims-")));
  if (labs.length === 0) return [buildNodeTestStep(file, [file])];
  await prepareParallelLabs();
  return labs.map(({ wrapper, env }, index) => {
    const step = buildNodeTestStep(`${file}, lab ${index + 1}`, [file]);
    return { ...step, command: [...wrapper, ...step.command], env, takes: "own lab" };
  });
}

/**
 * The log archive's benchmarks, each in its own process; `JOURNAL` selects some. `moments` is the
 * restore-point test of `make test`, with more restore points and with upgrades.
 */
function buildLogArchiveBenchSteps(): TestStep[] {
  const files = new Map([
    ...listTestFiles("test/bench/journal").map(
      (file) => [basename(file, ".test.ts"), file] as const,
    ),
    ["moments", "test/integration/agent/history/restorePoint.test.ts"],
  ]);
  return chosen([...files.keys()], process.env["JOURNAL"] ?? "").map((name) => ({
    ...buildNodeTestStep(name, [files.get(name) ?? ""]),
    env: { MOMENTS: process.env["MOMENTS"] ?? "50", ETCD_ALL_MINORS: "1" },
  }));
}

/**
 * Each example runs in its own process, but all share one lab and one installation. `EXAMPLE`
 * selects some.
 */
function buildExampleTestSteps(): TestStep[] {
  const files = new Map(
    listTestFiles("test/e2e/examples").map((file) => [basename(file, ".test.ts"), file]),
  );
  const names = chosen([...files.keys()], process.env["EXAMPLE"] ?? "");
  return names.map((name, index) => ({
    ...buildNodeTestStep(`example ${name}`, [files.get(name) ?? ""]),
    env: {
      EXAMPLES_FOLDER: join(testReportDir, "examples"),
      EXAMPLE_KEEP: index < names.length - 1 ? "1" : "",
    },
  }));
}

/** Runs the simulation with many seeds that the unit tests do not use. */
const longSimulationStep: TestStep = {
  name: "model",
  command: [
    "jest",
    "test/model/model.test.ts",
    "--ci",
    "--json",
    `--outputFile=${getReportPath("model")}`,
  ],
  env: {
    MODEL_RUNS: process.env["MODEL_RUNS"] ?? "5000",
    MODEL_SEED: process.env["MODEL_SEED"] ?? "1000",
  },
  count: parseJestReport,
};

/** The suites whose runner in test/suites.tsv is `special`: they need more than a list of files. */
const specialSuiteBuilders: Readonly<Record<string, () => TestStep[] | Promise<TestStep[]>>> = {
  unit: () => unitTestSteps,
  quick: buildQuickTestSteps,
  journal: buildLogArchiveBenchSteps,
  examples: buildExampleTestSteps,
  model: () => [longSimulationStep],
  etcd: () => [
    {
      ...buildNodeTestStep("every minor of etcd", etcdVersionSensitiveTests),
      env: { SEQUENCES: process.env["SEQUENCES"] ?? "200", ETCD_ALL_MINORS: "1" },
    },
  ],
};

async function buildSuiteSteps(selection: string | undefined): Promise<TestStep[]> {
  if (selection === undefined) {
    const onMachines = buildLabTestSteps("test/e2e/lab").map((step): TestStep => ({
      ...step,
      takes: "lab",
    }));
    return [...(await buildQuickTestSteps()), ...onMachines];
  }
  const suites = readTestSuites(repositoryRoot);
  const { runner, path = "" } = suites.find(({ name }) => name === selection) ?? {};
  if (runner === "files") return buildLabTestSteps(path);
  if (runner === "labs") return buildParallelLabSteps(path);
  const steps = runner === "special" ? specialSuiteBuilders[selection] : undefined;
  if (steps === undefined) {
    const names = suites.map(({ name }) => name).join(", ");
    throw new Error(`there are no "${selection}" tests; there are ${names}`);
  }
  return steps();
}

const testSpawnOptions = {
  cwd: repositoryRoot,
  preferLocal: true,
  stdin: "ignore",
  reject: false,
  // The compile cache saves time, because the tests start the same programs hundreds of times.
  env: {
    NODE_NO_WARNINGS: "1",
    NODE_COMPILE_CACHE: nodeCompileCacheFolder,
    TEST_RESULTS_DIR: undefined,
    TEST_COST_FILE: costFile,
  },
} as const;

function printStepSummary(
  { name }: TestStep,
  { passed, failed }: TestStepResults,
  started: number,
): void {
  const seconds = ((performance.now() - started) / 1000).toFixed(1);
  process.stdout.write(`== ${name}: ${passed} passed, ${failed} failed (${seconds} s)\n`);
}

/** Runs a step, and shows its output live, or at its end if it runs in parallel with others. */
async function runTestStep(
  step: TestStep,
  shown: "at once" | "at its end",
): Promise<TestStepResults> {
  const report = getReportPath(step.name);
  const started = performance.now();
  const title = `\n== ${step.name}\n`;
  if (shown === "at once") process.stdout.write(title);
  const [file, ...args]: TestStep["command"] =
    step.takes === "processors" ? ["nice", ...step.command] : step.command;
  const result = await execa(file, args, {
    ...testSpawnOptions,
    env: { ...testSpawnOptions.env, ...step.env },
    all: true,
    ...(shown === "at once" ? ({ stdout: "inherit", stderr: "inherit" } as const) : {}),
  });
  const output = result.all ?? "";
  if (shown === "at its end") process.stdout.write(`${title}${output}${output === "" ? "" : "\n"}`);
  const written = existsSync(report) ? readFileSync(report, "utf8") : undefined;
  const count = countStepResults(result.exitCode === 0, step.count, written);
  printStepSummary(step, count, started);
  return count;
}

/** Runs a step, unless an earlier run with the same TEST_RESULTS_DIR has recorded its result. */
async function runTestStepCached(
  step: TestStep,
  shown: "at once" | "at its end",
): Promise<TestStepResults> {
  const folder = process.env["TEST_RESULTS_DIR"];
  if (!folder) return runTestStep(step, shown);
  const file = join(folder, basename(getReportPath(step.name)));
  if (!existsSync(file)) writeFileSync(file, JSON.stringify(await runTestStep(step, shown)));
  return JSON.parse(readFileSync(file, "utf8")) as TestStepResults;
}

let passed = 0;
let failed = 0;
/** The failures are repeated after the last step, so that they are not lost in a long output. */
const failureSummaries: string[] = [];
const skippedTestNames: string[] = [];

function recordStepResults(step: TestStep, count: TestStepResults): void {
  passed += count.passed;
  failed += count.failed;
  const notRun = count.skipped.filter((text) => !text.includes(otherLabSkipReason));
  skippedTestNames.push(...notRun.map((text) => `${step.name}: ${text}`));
  if (count.failed > 0) {
    const texts = count.failures.length > 0 ? count.failures : ["(see above)"];
    failureSummaries.push(...texts.map((text) => `${step.name}: ${text}`));
  }
}

async function runOrSkipStep(step: TestStep, shown: "at once" | "at its end"): Promise<void> {
  if (step.skip) skippedTestNames.push(`${step.name} (${step.skip})`);
  else recordStepResults(step, await runTestStepCached(step, shown));
}

async function runStepsSequentially(steps: readonly TestStep[]): Promise<void> {
  for (const step of steps) await runOrSkipStep(step, "at its end");
}

const hostSecondsAtStart = readHostSeconds();
try {
  const steps = await buildSuiteSteps(process.argv[2]);
  const lab = runStepsSequentially(steps.filter(({ takes }) => takes === "lab"));
  await Promise.all(
    steps
      .filter(({ count }) => count === undefined)
      .map((step) => runOrSkipStep(step, "at its end")),
  );
  await Promise.all(
    steps.filter(({ takes }) => takes === "own lab").map((step) => runOrSkipStep(step, "at once")),
  );
  const others = steps.filter(
    ({ count, takes }) => count !== undefined && takes !== "lab" && takes !== "own lab",
  );
  for (const step of others) {
    if (step.takes === undefined) await lab;
    await runOrSkipStep(step, "at once");
  }
  await lab;
  if (process.argv[2] === undefined || process.argv[2] === "quick") {
    process.stdout.write(formatCostliestFiles(costFile, readHostSeconds() - hostSecondsAtStart));
  }
} finally {
  rmSync(testReportDir, { recursive: true, force: true });
}
process.exitCode = failed === 0 ? 0 : 1;
if (skippedTestNames.length > 0)
  process.stdout.write(`\nSkipped:\n${skippedTestNames.join("\n")}\n`);
if (failureSummaries.length > 0)
  process.stdout.write(`\nFailed:\n${failureSummaries.join("\n")}\n`);
process.stdout.write(`\n${passed} passed, ${failed} failed\n`);
