/** Runs `make test-release`: a short scenario of each long suite that is no benchmark. */

import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { execa } from "execa";
import { z } from "zod";
import { formatDuration, formatTable } from "../cli/terminal/table.ts";
import { releaseRows, type ReleaseRow } from "./testRunner/releaseRows.ts";

/**
 * Variables that would change what a suite runs or accepts. MAKEFLAGS would carry those of the
 * command line into every `make` that a test starts.
 */
const ignoredVariablePattern =
  /^((FAULT|ROLL|RUNBOOK|EXAMPLES?|PROJECT|CLIENT|SECURITY|SIZE|SETTING|ACCEPT|MODEL)(_\w+)?|SCENARIO|SEED|SEQUENCES|ROUNDS|MINUTES|ETCD|RUNS|LABS|LOAD|WEATHER|STACK|PROGRAM|PROVIDER|UPDATE_GOLDEN|TEST_RESULTS_DIR|ETCD_LAB_CLAIMS|MAKEFLAGS)$/;

/** The results of the rows that have ended, by their commands. */
const resultsSchema = z.record(
  z.string(),
  z.object({ outcome: z.enum(["passed", "failed"]), seconds: z.number() }),
);
type Results = z.infer<typeof resultsSchema>;

function formatCommand([suite, variables]: ReleaseRow): string {
  const assignments = Object.entries(variables).map(([name, value]) =>
    value.includes(" ") ? `${name}='${value}'` : `${name}=${value}`,
  );
  return [`make test-${suite}`, ...assignments].join(" ");
}

/** Hashes the commit and all that differs from it, except for files that git ignores. */
async function hashWorkingTree(): Promise<string> {
  const runGit = async (...args: string[]) => (await execa("git", args)).stdout;
  const untracked = await runGit("ls-files", "-z", "--others", "--exclude-standard");
  const parts = [
    await runGit("rev-parse", "HEAD"),
    await runGit("diff", "--no-ext-diff", "--binary", "HEAD"),
    untracked,
    await runGit("hash-object", "--", ...untracked.split("\0").slice(0, -1)),
  ];
  return createHash("sha256").update(JSON.stringify(parts)).digest("hex").slice(0, 16);
}

function saveResults(file: string, results: Results): void {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(`${file}.new`, `${JSON.stringify(results, undefined, 2)}\n`);
  renameSync(`${file}.new`, file);
}

async function runRow([suite, variables]: ReleaseRow): Promise<Results[string]> {
  const inherited = Object.entries(process.env).filter(
    ([name]) => !ignoredVariablePattern.test(name),
  );
  const run = execa({
    env: { ...Object.fromEntries(inherited), ...variables },
    extendEnv: false,
    stdio: "inherit",
    reject: false,
  });
  const started = performance.now();
  // An interrupted row leaves its lab running, and an example would build on what is in it.
  const failed =
    (await run("make", ["--silent", "down"])).failed ||
    (await run("bash", ["scripts/build/test.sh", suite])).failed;
  return { outcome: failed ? "failed" : "passed", seconds: (performance.now() - started) / 1000 };
}

/** Prints the table and the totals. Returns whether every row has passed. */
function printResults(results: Results): boolean {
  const lines = releaseRows.map(formatCommand).map((command) => {
    const result = results[command];
    return [command, result?.outcome ?? "not run", result ? formatDuration(result.seconds) : ""];
  });
  const all = Object.values(results);
  const passed = all.filter(({ outcome }) => outcome === "passed").length;
  console.log(`\n${formatTable(["command", "result", "time"], lines)}`);
  console.log(`\n${passed} passed, ${all.length - passed} failed`);
  return passed === releaseRows.length;
}

const tree = await hashWorkingTree();
const resultsFile = join("coverage", "release", `${tree}.json`);
console.log(`Results are kept in ${resultsFile}; delete it to start over.`);
const results = existsSync(resultsFile)
  ? resultsSchema.parse(JSON.parse(readFileSync(resultsFile, "utf8")))
  : {};

// The terminal sends Ctrl-C to the running suite too, so this process only waits for its end.
const interruption = new AbortController();
process.on("SIGINT", () => {
  interruption.abort();
});

for (const row of releaseRows) {
  const command = formatCommand(row);
  if (command in results) continue;
  console.log(`\n==== ${command}`);
  const result = await runRow(row);
  if ((await hashWorkingTree()) !== tree) {
    console.log("\nThe working tree has changed, so this row does not count: see `git status`.");
    break;
  }
  if (interruption.signal.aborted) {
    console.log("\nInterrupted. `make test-release` continues here; `make down` removes the lab.");
    break;
  }
  results[command] = result;
  saveResults(resultsFile, results);
}
process.exitCode = printResults(results) ? 0 : 1;
