/** Tests `make test-release` in a repository whose suites only note how they were called. */

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, test } from "node:test";
import { execa } from "execa";
import { releaseRows } from "../../../scripts/build/testRunner/releaseRows.ts";
import { readTestSuites } from "../../../scripts/build/testRunner/suites.ts";
import { buildLabTestSteps } from "../../../scripts/build/testRunner/testSuites.ts";
import { repository, source } from "../../e2e/lab/support.ts";
import { beforeRelease } from "../../support/repetitions.ts";

const fakeSuites = `
echo "ran $1 $ROLL$FAULT$EXAMPLE$RUNS$ROLL_KEEP$SIZE_PERCENT$SCENARIO$SEED$UPDATE_GOLDEN$MAKEFLAGS"
[ "$1" != faults ] || eval "$IN_FAULTS"
`;

const rowCount = releaseRows.length;
let folder: string;

async function commitAll(): Promise<void> {
  const settings = ["user.name=test", "user.email=test@example.com", "commit.gpgsign=false"];
  const commit = [...settings.flatMap((each) => ["-c", each]), "commit", "--allow-empty", "-m."];
  for (const args of [["init"], ["add", "."], commit]) await execa("git", args, { cwd: folder });
}

async function runRelease(env: Record<string, string> = {}) {
  const script = join(repository, "scripts/build/testRelease.ts");
  // In a process group of its own, as in a terminal, so that a suite can play Ctrl-C.
  const options = { cwd: folder, env, reject: false, detached: true };
  const { stdout, exitCode } = await execa(process.execPath, [script], options);
  return { stdout, exitCode, ran: [...(stdout.match(/(?<=^ran ).*/gm) ?? [])] };
}

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "etcd-release-"));
  mkdirSync(join(folder, "scripts/build"), { recursive: true });
  writeFileSync(join(folder, "scripts/build/test.sh"), fakeSuites);
  writeFileSync(join(folder, "Makefile"), "down:\n\techo lab removed\n");
  writeFileSync(join(folder, ".gitignore"), "coverage/\n");
  writeFileSync(join(folder, "tracked"), "");
  await commitAll();
});

afterEach(() => {
  rmSync(folder, { recursive: true });
});

test("it runs the rows of the release page, and a second run only repeats the table", async () => {
  const first = await runRelease();
  assert.equal(first.exitCode, 0);
  assert.ok(first.stdout.endsWith(`\n${rowCount} passed, 0 failed`));
  assert.deepEqual(
    first.stdout.match(/^make .*?(?= +passed)/gm),
    source("docs/contributing/releasing.md").match(/(?<=^\| `)make test-[^`]+/gm),
  );
  const suites = readTestSuites(repository).map(({ name }) => name);
  for (const line of first.ran) assert.ok(suites.includes(line.split(" ")[0] ?? ""), line);
  const second = await runRelease();
  assert.deepEqual([second.exitCode, second.ran], [0, []]);
  assert.equal(second.stdout.split("\ncommand ")[1], first.stdout.split("\ncommand ")[1]);
});

test("every long suite is a benchmark and says so, or has a row", () => {
  const ungated = readTestSuites(repository)
    .filter(({ about }) => !about.startsWith("benchmark: "))
    .map(({ name }) => name)
    .filter((name) => !releaseRows.some(([suite]) => suite === name));
  assert.deepEqual(ungated, ["unit", "processes", "quick", "release", "failed"]);
});

test("a row's SCENARIO is in the name of exactly one test", () => {
  const suites = readTestSuites(repository);
  for (const [suite, { SCENARIO }] of releaseRows.filter(([, row]) => "SCENARIO" in row)) {
    const { path } = suites.find(({ name }) => name === suite) ?? assert.fail(suite);
    const names = buildLabTestSteps(path, SCENARIO).flatMap(
      ({ name: file }) => source(file).match(/(?<=^test\(")[^"]+/gm) ?? [],
    );
    assert.equal(names.filter((name) => name.includes(SCENARIO)).length, 1, SCENARIO);
  }
  assert.throws(() => buildLabTestSteps("test/e2e/aging", "expiry"), /no test in test.e2e/);
});

test("the caller's variables do not change the set", beforeRelease, async () => {
  const { ran } = await runRelease();
  assert.ok(ran.includes("examples patroni"));
  rmSync(join(folder, "coverage"), { recursive: true });
  const selection = {
    FAULT: "zone",
    ROLL: "flag",
    RUNS: "3",
    SCENARIO: "some",
    SEED: "7",
    SIZE_PERCENT: "5",
    MAKEFLAGS: "-- STACK=prod",
  };
  const other = await runRelease({ ...selection, ROLL_KEEP: "1", UPDATE_GOLDEN: "1" });
  assert.deepEqual(other.ran, ran);
});

test("a failed row stops no other, and stays failed", beforeRelease, async () => {
  for (const { stdout, exitCode } of [
    await runRelease({ IN_FAULTS: "exit 1" }),
    await runRelease(),
  ]) {
    assert.equal(exitCode, 1);
    assert.match(stdout, /^make test-faults \S+ +failed /m);
    assert.ok(stdout.endsWith(`\n${rowCount - 1} passed, 1 failed`));
  }
});

test(
  "after Ctrl-C it continues with the interrupted row, in a new lab",
  beforeRelease,
  async () => {
    const first = await runRelease({ IN_FAULTS: "kill -INT 0" });
    assert.deepEqual([first.exitCode, first.ran.length], [1, 3]);
    assert.match(first.stdout, /^Interrupted[^]*^make test-faults \S+ +not run$/m);
    const second = await runRelease();
    assert.deepEqual([second.exitCode, second.ran.length], [0, rowCount - 2]);
    assert.match(second.stdout, /^lab removed\nran faults/m);
  },
);

test("another commit or working tree reuses no result", beforeRelease, async () => {
  await runRelease();
  await commitAll();
  assert.equal((await runRelease()).ran.length, rowCount);
  for (const name of ["tracked", "untracked"]) {
    for (const text of ["one", "two"]) {
      writeFileSync(join(folder, name), text);
      assert.equal((await runRelease()).ran.length, rowCount, `${name}: ${text}`);
    }
  }
});

test("a row during which the working tree changes does not count", beforeRelease, async () => {
  const { stdout, exitCode } = await runRelease({ IN_FAULTS: "echo edit >tracked" });
  assert.equal(exitCode, 1);
  assert.match(stdout, /working tree has changed[^]*\n2 passed, 0 failed$/);
  writeFileSync(join(folder, "tracked"), "");
  assert.equal((await runRelease()).ran.length, rowCount - 2);
});
