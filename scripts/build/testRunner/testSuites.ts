/** Lists the steps of `make test` and of the other test targets. */

import { existsSync, mkdtempSync, readdirSync, readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { basename, join } from "node:path";
import { execaSync } from "execa";
import { chosen, TestSelectionError } from "./chosen.ts";
import { prepareParallelLabs, planParallelLabs } from "./parallelLabs.ts";
import { readTestSuites } from "./suites.ts";
import { selectPendingStages, type TestStage } from "./testStages.ts";
import { repositoryRoot, type TestStep } from "./testStep.ts";

/** What has yet to pass, for `make test-failed`. */
export const pendingStepsFolder = join(repositoryRoot, "coverage", "failed");

/**
 * Tests that depend on etcd's behaviour: `make test` runs them with the default version,
 * `make test-etcd` with all minors.
 */
const etcdVersionSensitiveTests = [
  "agent/survivor",
  "agent/pinnedDatabase",
  "agent/archive/logArchive",
  "agent/archive/prunedReplay",
  "agent/history/laterDatabase",
  "agent/history/restorePoint",
  "cli/migrate",
  "cli/migratePreflight",
  "cli/migrateFile",
  "cli/migrateFileChecks",
  "cli/migrateRandom",
  "cli/pastRandom",
  "etcd/balancerCheck",
  "etcd/certificates",
  "etcd/etcdMemory",
  "etcd/modelAgainstEtcd",
].map((name) => `test/integration/${name}.test.ts`);

/** Integration tests that only build and compare, so they need neither root nor the toolchain. */
const packageBuildTests = [
  "checkout",
  "lockfile",
  "notBuilt",
  "package",
  "reference",
  "schema",
].map((name) => `test/integration/package/${name}.test.ts`);

/**
 * Integration tests that run Pulumi, and no etcd. Nothing in them depends on timing, so they use the
 * processor while the lab's tests wait.
 */
const engineTests = [
  ...listTestFiles("test/integration/engine"),
  ...["clientLedger", "componentParts", "incidents", "partsAlone", "pastStates"].map(
    (name) => `test/integration/package/${name}.test.ts`,
  ),
];

/** The slowest tests of the lab's own emulation, which only `make test-repetitions` runs. */
export const slowLabTests = [
  ...listTestFiles("test/integration/lab/providers"),
  ...[
    "daemon",
    "faultCluster",
    "preflight",
    "front/alarms",
    "front/apiModels",
    "front/authentication",
    "front/autoScaling",
    "front/awsRules",
    "front/copies",
    "front/denials",
    "front/instanceRoles",
    "front/metadataService",
    "front/objectErrors",
    "front/objects",
    "front/organisation",
    "front/outages",
    "front/refusals",
  ].map((name) => `test/integration/lab/${name}.test.ts`),
  "test/e2e/lab/machines.test.ts",
  "test/e2e/lab/machinesCrash.test.ts",
];

function listProjectFiles(...patterns: string[]): string[] {
  const args = ["ls-files", "-zco", "--exclude-standard", ...patterns];
  return execaSync("git", args, { cwd: repositoryRoot })
    .stdout.split("\0")
    .filter((path) => path !== "" && existsSync(join(repositoryRoot, path)));
}

export function buildNodeTestStep(
  name: string,
  files: readonly string[],
  options: readonly string[] = [],
): TestStep {
  const command = ["node", "--disable-warning=ExperimentalWarning", "--test", ...options] as const;
  return { name, command, runner: "node", files };
}

function listTestFiles(folder: string): string[] {
  if (folder.endsWith(".test.ts")) return [folder];
  return readdirSync(join(repositoryRoot, folder), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".test.ts"))
    .sort()
    .map((name) => join(folder, name));
}

const typeCacheFlags = ["--incremental", "--tsBuildInfoFile", "node_modules/.cache/types.json"];

const cores = Math.min(availableParallelism(), 6);

/** A large young generation spares programs that allocate much a good part of their collections. */
const roomyNode = ["node", "--min-semi-space-size=64", "--max-semi-space-size=128"] as const;
const jest = [...roomyNode, "node_modules/jest/bin/jest.js"] as const;

const commandTests = listTestFiles("test/unit/cli");

export const jestStep: TestStep = {
  name: "unit tests",
  command: jest,
  runner: "jest",
  files: ["test/unit", "test/model"]
    .flatMap(listTestFiles)
    .filter((file) => !commandTests.includes(file)),
};

export const commandTestStep = buildNodeTestStep("command tests", commandTests, [
  `--test-concurrency=${cores}`,
  // This builds the command once, instead of in each file that finds it stale.
  "--test-global-setup=./test/support/shippedCommand.ts",
]);

/** The imports by which a unit test starts processes, itself or through the command. */
const processImportPattern =
  /from "(execa|node:child_process|.*\/(shippedCommand|inProcess\/programs|commandLine)\.ts)"/;

const startsProcesses = (file: string): boolean =>
  processImportPattern.test(readFileSync(join(repositoryRoot, file), "utf8"));

function buildUnitSteps(suffix: string, isIncluded: (file: string) => boolean): TestStep[] {
  return [jestStep, commandTestStep].map((step) => ({
    ...step,
    name: step.name + suffix,
    files: step.files?.filter(isIncluded) ?? [],
    isQuiet: true,
  }));
}

/** `npm test`, which needs no root. What fails here would fail many of the later tests too. */
const unitTestStage: TestStage = {
  name: "npm test",
  steps: [
    ...buildUnitSteps("", (file) => !startsProcesses(file)),
    { name: "types", command: ["npm", "run", "--silent", "typecheck", "--", ...typeCacheFlags] },
  ],
  atOnce: 2,
  stopsRun: true,
};

const processTestSteps = buildUnitSteps(" with processes", startsProcesses);

const everyRepetition = { ALL_REPETITIONS: "1" };

const isRoot = process.getuid?.() === 0;
const skip = !isRoot && "need root, for mounts, namespaces and Debian packages";
const ownNetwork = isRoot ? ["--import=./scripts/build/testNetwork.ts"] : [];

function buildIntegrationStep(
  name: string,
  files: readonly string[],
  atOnce: number,
  options: readonly string[] = ["--import=./test/support/fileDeadline.ts"],
): TestStep {
  const allOptions = [...ownNetwork, ...options, `--test-concurrency=${atOnce}`];
  return { ...buildNodeTestStep(name, files, allOptions), skip };
}

/** A linter from Debian's packages, which only root can install. */
function buildHostLintStep(program: string, ...patterns: string[]): TestStep {
  return {
    name: program,
    command: [program, ...listProjectFiles(...patterns)],
    skip: execaSync(program, ["--version"], { reject: false }).failed && `needs ${program}`,
  };
}

/** The lab's files take turns, because they share the host's routes. */
function buildHostLabStep(isIncluded: (file: string) => boolean): TestStep {
  const files = listTestFiles("test/e2e/lab").filter(isIncluded);
  return buildNodeTestStep("lab tests", files, ["--test-concurrency=1"]);
}

const labTestStep = buildHostLabStep((file) => !slowLabTests.includes(file));

/** Downloads and builds what the integration tests need, because they have no route out. */
const toolchainStep: TestStep = {
  name: "toolchain",
  command: ["node", "scripts/build/testToolchain.ts"],
  skip,
};

/** The stages of `make test`, the cheapest first; without `labSteps`, of `make test-quick`. */
function buildMakeTestStages(labSteps: readonly TestStep[] = [labTestStep]): TestStage[] {
  const longSuiteFiles = listProjectFiles("test/e2e/*.ts", "test/bench/*.ts");
  // The longest come first, so that none of them is left to run alone.
  const checks: TestStep[] = [
    { name: "eslint", command: [...roomyNode, "scripts/build/testLint.ts"] },
    buildNodeTestStep("package", packageBuildTests, ownNetwork),
    {
      name: "imports of the long suites",
      command: [
        "node",
        "--conditions=etcd-cluster-source",
        "scripts/build/testImports.ts",
        ...longSuiteFiles,
      ],
    },
    // Golden scripts have no shebang, so the unit tests run shellcheck on those.
    buildHostLintStep("shellcheck", "*.sh", ".ci/run", ":!test/unit"),
    buildHostLintStep("flake8", "*.py"),
    { name: "structure", command: ["npm", "run", "--silent", "structure"] },
    { name: "knip", command: ["knip", "--no-config-hints"] },
    {
      name: "prettier",
      command: [
        ...roomyNode,
        "node_modules/.bin/prettier",
        "--check",
        "--cache",
        "--log-level=warn",
        ".",
      ],
    },
  ];
  const files = ["test/integration", "test/e2e/clients"]
    .flatMap(listTestFiles)
    .filter((file) => ![...packageBuildTests, ...engineTests, ...slowLabTests].includes(file));
  const integration: TestStep = {
    // Integration tests wait for etcd and for timeouts half of the time.
    ...buildIntegrationStep("integration tests", files, 2 * cores),
    // curl is the only client under test that needs no installation.
    env: { CLIENT: "curl" },
  };
  const engine = buildIntegrationStep("engine tests", engineTests, cores);
  return [
    unitTestStage,
    {
      name: "checks",
      steps: [
        ...processTestSteps,
        ...checks.map((step) => ({ ...step, buffersOutput: true })),
        toolchainStep,
      ],
      atOnce: cores,
    },
    { name: "integration", steps: [integration] },
    {
      name: "engine and lab",
      steps: [
        { ...engine, command: ["nice", "-n", "5", ...engine.command], isQuiet: true },
        ...labSteps,
      ],
      atOnce: 2,
    },
  ];
}

/** Node would count a file in which no test has the wanted name as passed. */
function listTestNames(file: string): string[] {
  return readFileSync(join(repositoryRoot, file), "utf8").match(/(?<=\btest\(["`])[^"`]+/g) ?? [];
}

/**
 * Tests that share the host's lab run one file after another, each in its own process.
 *
 * @param scenario words of the only tests' names, as they stand in the source; empty for all tests
 */
export function buildLabTestSteps(folder: string, scenario: string): TestStep[] {
  const files = listTestFiles(folder).filter(
    (file) => scenario === "" || listTestNames(file).some((name) => name.includes(scenario)),
  );
  if (files.length === 0)
    throw new TestSelectionError(
      `SCENARIO=${scenario}: no test in ${folder} has these words in its name`,
    );
  const pattern = scenario.replaceAll(/\W/g, (sign) => `\\${sign}`);
  const options = scenario === "" ? [] : [`--test-name-pattern=${pattern}`];
  return files.map((file) => buildNodeTestStep(file, [file], options));
}

/** Runs one test file in as many parallel labs as `LABS` says. */
async function buildParallelLabSteps(file: string, scratchFolder: string): Promise<TestStep[]> {
  const labs = planParallelLabs(process.env, mkdtempSync(join(scratchFolder, "claims-")));
  if (labs.length === 0) return [buildNodeTestStep(file, [file])];
  await prepareParallelLabs();
  return labs.map(({ wrapper, env }, index) => {
    const step = buildNodeTestStep(`${file}, lab ${index + 1}`, [file]);
    return { ...step, command: [...wrapper, ...step.command], env };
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
    env: { ...everyRepetition, MOMENTS: process.env["MOMENTS"] ?? "50", ETCD_ALL_MINORS: "1" },
  }));
}

/**
 * Each example runs in its own process, but all share one lab and one installation. `EXAMPLE`
 * selects some.
 */
function buildExampleTestSteps(scratchFolder: string): TestStep[] {
  const files = new Map(
    listTestFiles("test/e2e/examples").map((file) => [basename(file, ".test.ts"), file]),
  );
  const names = chosen([...files.keys()], process.env["EXAMPLE"] ?? "");
  return names.map((name, index) => ({
    ...buildNodeTestStep(`example ${name}`, [files.get(name) ?? ""]),
    env: {
      EXAMPLES_FOLDER: join(scratchFolder, "examples"),
      EXAMPLE_KEEP: index < names.length - 1 ? "1" : "",
    },
  }));
}

/** Runs the simulation with many seeds that the unit tests do not use. */
const longSimulationStep: TestStep = {
  name: "model",
  command: jest,
  runner: "jest",
  files: ["test/model/model.test.ts"],
  env: {
    MODEL_RUNS: process.env["MODEL_RUNS"] ?? "5000",
    MODEL_SEED: process.env["MODEL_SEED"] ?? "1000",
  },
};

/** Runs the simulation's special scenarios with more seeds than the unit tests do. */
const moreScenariosStep: TestStep = {
  name: "the model's scenarios",
  command: jest,
  runner: "jest",
  files: listTestFiles("test/model").filter((file) => !longSimulationStep.files?.includes(file)),
  // A few other seeds meet a known limit with a hostile member, so MODEL_SEED does not apply.
  env: { MODEL_RUNS: "80", MODEL_SEED: "1" },
};

function buildRepetitionSteps(): TestStep[] {
  const search = ["grep", "--untracked", "-l", "support/repetitions.ts", "test/integration"];
  const marked = execaSync("git", search, { cwd: repositoryRoot }).stdout.split("\n");
  const labFiles = slowLabTests.filter((file) => file.startsWith("test/integration/"));
  const files = [...new Set([...marked, ...labFiles])].filter(
    (file) => !packageBuildTests.includes(file),
  );
  const steps = [
    toolchainStep,
    // These build the package again, so no other test may run beside them.
    buildNodeTestStep("package", packageBuildTests, ownNetwork),
    // With all their cases, some files outlast the deadline of `make test`.
    buildIntegrationStep("repetitions", files, cores, []),
    buildHostLabStep(() => true),
  ];
  // Without root this must fail, because a release would count skipped tests as passed.
  return steps.map((step) => ({ ...step, skip: false, env: everyRepetition }));
}

/** The suites whose runner in test/suites.tsv is `special`: they need more than a list of files. */
const specialSuiteBuilders: Readonly<Record<string, (scratchFolder: string) => TestStep[]>> = {
  processes: () => processTestSteps,
  journal: buildLogArchiveBenchSteps,
  examples: buildExampleTestSteps,
  model: () => [longSimulationStep, moreScenariosStep],
  repetitions: buildRepetitionSteps,
  etcd: () => [
    {
      // This suite needs no root, so its files take turns on the host's loopback addresses.
      ...buildNodeTestStep("every minor of etcd", etcdVersionSensitiveTests, [
        "--test-concurrency=1",
      ]),
      env: {
        ...everyRepetition,
        SEQUENCES: process.env["SEQUENCES"] ?? "200",
        ETCD_ALL_MINORS: "1",
      },
    },
  ],
};

/** @param selection a suite's name; undefined for `make test` */
export async function buildSuiteStages(
  selection: string | undefined,
  scratchFolder: string,
): Promise<TestStage[]> {
  const suites = readTestSuites(repositoryRoot);
  const { runner, path = "" } = suites.find(({ name }) => name === selection) ?? {};
  const scenario = process.env["SCENARIO"] ?? "";
  if (scenario !== "" && runner !== "files") {
    const names = suites.filter((suite) => suite.runner === "files").map(({ name }) => name);
    throw new TestSelectionError(
      `SCENARIO=${scenario} selects tests only in these suites: ${names.join(", ")}. Leave it out here; \`make help\` says what selects the tests of the others.`,
    );
  }
  if (selection === undefined) return buildMakeTestStages();
  if (selection === "quick") return buildMakeTestStages([]);
  if (selection === "unit") return [unitTestStage];
  if (selection === "failed") return selectPendingStages(pendingStepsFolder, buildMakeTestStages());
  if (runner === "files") return [{ name: selection, steps: buildLabTestSteps(path, scenario) }];
  if (runner === "labs") {
    const steps = await buildParallelLabSteps(path, scratchFolder);
    return [{ name: selection, steps, atOnce: steps.length }];
  }
  const buildSteps = runner === "special" ? specialSuiteBuilders[selection] : undefined;
  if (buildSteps === undefined) {
    const names = suites.map(({ name }) => name).join(", ");
    throw new Error(`there are no "${selection}" tests; there are ${names}`);
  }
  return [{ name: selection, steps: buildSteps(scratchFolder) }];
}
