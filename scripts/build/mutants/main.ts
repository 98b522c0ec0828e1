/**
 * Measures which share of a seeded sample of mutants in the agent's pure folders the agent's unit
 * tests catch. Works in a copy of the checkout.
 * Usage: npm run mutants -- [--seed 1] [--count 300] [--only 7,12]
 */

import { hash } from "node:crypto";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { execaNode, type ResultPromise } from "execa";

import {
  listMutants,
  applyMutant,
  formatMutantLocation,
  instrumentForCoverage,
  type Mutant,
} from "./mutations.ts";

const { seed, count, only } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    count: { type: "string", default: "300" },
    only: { type: "string" },
  },
}).values;

const repositoryRoot = join(import.meta.dirname, "../../..");
const checkoutCopyDir = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), "etcd-mutants-")));
const readCheckoutCopyFile = (file: string): string =>
  fs.readFileSync(join(checkoutCopyDir, file), "utf8");
function writeCheckoutCopyFile(file: string, text: string): void {
  fs.writeFileSync(join(checkoutCopyDir, file), text);
}

const workerSpawnOptions = {
  cwd: checkoutCopyDir,
  stdio: "ignore",
  reject: false,
  ipc: true,
} as const;
let jestWorker: ResultPromise<typeof workerSpawnOptions> | undefined;

/** Runs a test file. A worker that crashes or is still busy at the deadline is replaced. */
async function runTestInWorker(
  test: string,
  limitMs: number,
): Promise<"passed" | "failed" | "no answer"> {
  const current = (jestWorker ??= execaNode("scripts/build/mutants/worker.ts", workerSpawnOptions));
  const deadline = setTimeout(() => current.kill("SIGKILL"), limitMs);
  try {
    await current.sendMessage(test);
    return (await current.getOneMessage()) === true ? "passed" : "failed";
  } catch {
    jestWorker = undefined;
    return "no answer";
  } finally {
    clearTimeout(deadline);
  }
}

/** One test file's run without a mutant: the expressions that it reached, and how long it took. */
interface BaselineTestRun {
  readonly test: string;
  readonly reached: readonly string[];
  readonly ms: number;
}

/** Runs every test file once without a mutant, and returns the results fastest first. */
async function runBaselineTests(): Promise<BaselineTestRun[]> {
  const found: BaselineTestRun[] = [];
  // These tests read etcd's files or list 200,000 keys, and take longer than all others together.
  const exclude = ["**/datadir/**", "**/archive/list.test.ts"];
  for (const test of fs.globSync("test/unit/agent/**/*.test.ts", {
    cwd: checkoutCopyDir,
    exclude,
  })) {
    const began = performance.now();
    if ((await runTestInWorker(test, 600_000)) !== "passed")
      throw new Error(`${test} fails without a mutant`);
    found.push({
      test,
      reached: readCheckoutCopyFile("reached.txt").split("\n"),
      ms: performance.now() - began,
    });
  }
  return found.sort((a, b) => a.ms - b.ms);
}

/**
 * Whether a test may catch a mutant. Top-level code runs in nearly every test, so for such a mutant
 * only tests count that import its file directly or call one of its functions.
 */
function testReachesMutant(mutant: Mutant, { test, reached }: BaselineTestRun): boolean {
  if (!mutant.runsOnImport) return reached.includes(formatMutantLocation(mutant));
  return (
    readCheckoutCopyFile(test).includes(mutant.file) ||
    reached.some((each) => each.startsWith(mutant.file))
  );
}

async function runTestsAgainstMutant(
  mutant: Mutant,
  tests: readonly BaselineTestRun[],
): Promise<string> {
  for (const { test, ms } of tests.filter((each) => testReachesMutant(mutant, each))) {
    const outcome = await runTestInWorker(test, 20_000 + 5 * ms);
    if (outcome !== "passed") return `caught (${test}: ${outcome})`;
  }
  return "survived";
}

/**
 * Draws the seeded sample. A mutant's rank depends only on its file and its index there, so editing
 * a comment or another file does not change the sample.
 */
function sampleMutants(byFile: readonly (readonly Mutant[])[]): Mutant[] {
  return byFile
    .flatMap((mutants) =>
      mutants.map((mutant, at) => ({
        mutant,
        lot: hash("sha256", `${seed} ${mutant.file} ${at}`),
      })),
    )
    .sort((a, b) => (a.lot < b.lot ? -1 : 1))
    .slice(0, Number(count))
    .map(({ mutant }) => mutant);
}

try {
  for (const name of ["components", "scripts", "test", "jest.config.js", "package.json"]) {
    const filter = (path: string): boolean => !path.endsWith("node_modules");
    fs.cpSync(join(repositoryRoot, name), join(checkoutCopyDir, name), { recursive: true, filter });
  }
  fs.symlinkSync(join(repositoryRoot, "node_modules"), join(checkoutCopyDir, "node_modules"));
  const files = fs.globSync("scripts/agent/{cluster,decisions}/**/*.ts", { cwd: checkoutCopyDir });
  const sources = new Map(files.map((file) => [file, readCheckoutCopyFile(file)]));
  const byFile = [...sources].map(([file, text]) => {
    const mutants = listMutants(file, text);
    const inFunctions = mutants.filter(({ runsOnImport }) => !runsOnImport);
    writeCheckoutCopyFile(file, instrumentForCoverage(text, inFunctions));
    return mutants;
  });
  const tests = await runBaselineTests();
  for (const [file, text] of sources) writeCheckoutCopyFile(file, text);

  const sample = sampleMutants(byFile);
  const chosen = [...sample.entries()].filter(([at]) => only?.split(",").includes(`${at}`) ?? true);
  let caught = 0;
  for (const [at, mutant] of chosen) {
    const { file, line, start, end, replacement } = mutant;
    const text = readCheckoutCopyFile(file);
    writeCheckoutCopyFile(file, applyMutant(text, mutant));
    const verdict = await runTestsAgainstMutant(mutant, tests);
    writeCheckoutCopyFile(file, text);
    if (verdict !== "survived") caught += 1;
    const change = `${text.slice(start, end)} => ${replacement}`.replaceAll(/\s+/g, " ");
    console.log(`${at} ${verdict} ${file}:${line} ${change}`);
  }
  const all = byFile.flat();
  console.log(`${caught} of ${chosen.length} caught; seed ${seed}, out of ${all.length} mutants`);
} finally {
  jestWorker?.kill("SIGKILL");
  await jestWorker;
  fs.rmSync(checkoutCopyDir, { recursive: true, force: true });
}
