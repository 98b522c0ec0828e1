/** Tests `npm test -- FILE…`. */

import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { execa } from "execa";
import { buildNamedFileSteps } from "../../../scripts/build/testRunner/namedFiles.ts";
import { repositoryRoot } from "../../../scripts/build/testRunner/testStep.ts";

const unit = "test/unit/agent/decisions/rollout/rollingUpdate.test.ts";
const model = "test/model/variants.test.ts";
const cli = "test/unit/cli/status/diagnosis.test.ts";
const integration = "test/integration/package/sshdSettings.test.ts";

const select = (args: string[], cwd = "."): unknown[] =>
  buildNamedFileSteps(args, join(repositoryRoot, cwd)).map(({ name, files }) => [name, files]);

const runIn = (folder: string) =>
  execa({
    cwd: join(repositoryRoot, folder),
    reject: false,
    // With this variable, a runner inside the runner reports to the outer one.
    env: { NODE_TEST_CONTEXT: undefined },
  });

test("each file goes to its runner, once", () => {
  assert.deepEqual(select([integration, cli, unit, model, unit]), [
    ["unit tests", [unit, model]],
    ["command tests", [cli]],
    ["integration tests", [integration]],
  ]);
});

test("a path is absolute, or starts from the caller's folder or the root", () => {
  for (const path of [
    join(repositoryRoot, model),
    "./model/variants.test.ts",
    `../${model}`,
    model,
  ])
    assert.deepEqual(select([path], "test"), [["unit tests", [model]]], path);
});

test("a folder stands for all its test files, whatever runs them", () => {
  const all = globSync("test/unit/**/*.test.ts", { cwd: repositoryRoot }).sort();
  const isCli = (file: string): boolean => file.startsWith("test/unit/cli/");
  const expected = [
    ["unit tests", all.filter((file) => !isCli(file))],
    ["command tests", all.filter(isCli)],
  ];
  assert.deepEqual(select(["test/unit/"]), expected);
  assert.deepEqual(select(["."], "test/unit"), expected);
});

test("a file that needs a lab is refused with its command, even beside one that could run", () => {
  for (const [file, command] of Object.entries({
    "test/e2e/faults/faults.test.ts": "make test-faults",
    "test/e2e/runbooks/ownProgram.test.ts": "make test-runbooks",
    "test/e2e/examples/upgrade.test.ts": "make test-examples EXAMPLE=upgrade",
    "test/bench/journal/size.test.ts": "make test-journal JOURNAL=size",
    "test/e2e/lab/cluster.test.ts": "make test",
    "test/e2e/lab/machines.test.ts": "make test-repetitions",
  }))
    assert.throws(() => select([unit, file]), {
      message: `${file} needs root: run \`${command}\``,
    });
});

test("of the long suites' files, only those that need no root run", () => {
  const files = globSync("test/{e2e,bench}/*/*.test.ts", { cwd: repositoryRoot }).sort();
  const runnable = [
    "test/bench/elections/elections.test.ts",
    "test/bench/move/move.test.ts",
    "test/bench/revert/memory.test.ts",
    "test/bench/usage/usage.test.ts",
    "test/e2e/clients/clients.test.ts",
  ];
  assert.deepEqual(select(runnable), [["integration tests", runnable]]);
  assert.throws(
    () => select(["test/bench", "test/e2e"]),
    ({ message }: Error) => {
      const others = files.filter((file) => !runnable.includes(file));
      assert.deepEqual(message.match(/^\S+/gm), others);
      return true;
    },
  );
});

test("no other argument is ignored", () => {
  for (const [argument, message] of Object.entries({
    "test/unit/typo.test.ts": /^test\/unit\/typo\.test\.ts: no such file or folder$/,
    "config.ts": /^config\.ts is not a test file/,
    docs: /^docs has no test file/,
    "..": /^\.\. has no test file/,
    "--watch": /^--watch: `npm test` takes only test files and folders/,
  }))
    assert.throws(() => select([unit, argument]), { message });
});

test("npm runs just the named file, also from a workspace", async () => {
  const { exitCode, stdout, stderr } = await runIn("components")`npm test -- ../${unit}`;
  assert.equal(exitCode, 0, stdout + stderr);
  assert.deepEqual(stdout.match(/^== [a-z ]+$/gm), ["== unit tests"]);
  assert.match(stderr, /^Test Suites: 1 passed, 1 total$/m);
});

test("npm fails with the refusal, and runs nothing", async () => {
  const run = runIn("test/e2e");
  const { exitCode, stdout, stderr } = await run`npm test --silent -- lab/support.ts`;
  assert.deepEqual(
    [exitCode, stdout.trim(), stderr],
    [
      1,
      "0 passed, 1 failed",
      "lab/support.ts is not a test file: those are this checkout's test/**/*.test.ts",
    ],
  );
});

test("Jest names the command for a file that is not its own", async () => {
  const { exitCode, stderr } = await runIn(".")`npx jest ${unit} ./${cli}`;
  assert.deepEqual([exitCode, stderr], [1, `These are not Jest's tests. Run: npm test -- ${cli}`]);
});
