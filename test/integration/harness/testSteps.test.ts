/** Tests the runner's steps with real test files: namespaces, failed files and stale imports. */

import assert from "node:assert/strict";
import {
  existsSync,
  mkdtempSync,
  readFileSync,
  readlinkSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { after, test } from "node:test";
import { execa } from "execa";
import {
  markStepsPending,
  runTestStages,
  selectPendingStages,
} from "../../../scripts/build/testRunner/testStages.ts";
import {
  getStepFile,
  repositoryRoot,
  runTestStep,
  type TestStep,
} from "../../../scripts/build/testRunner/testStep.ts";
import { buildSuiteStages } from "../../../scripts/build/testRunner/testSuites.ts";
import { describeCache } from "../../../scripts/build/testRunner/testTimes.ts";
import { parseDeadlineFactor } from "../../support/deadline.ts";

const folder = mkdtempSync(join(tmpdir(), "etcd-steps-"));
after(() => {
  rmSync(folder, { recursive: true });
});
// The runners that these tests start must not take themselves for a part of the outer one.
delete process.env["NODE_TEST_CONTEXT"];
delete process.env["TEST_HAS_OWN_NETWORK"];

function writeModule(name: string, text: string) {
  writeFileSync(join(folder, name), text);
  return relative(repositoryRoot, join(folder, name));
}
const writeTest = (name: string, body: string, top = "") =>
  writeModule(
    `${name}.test.ts`,
    `import fs from "node:fs"; import { after, test } from "node:test"; ${top}; test("it", () => { ${body} });`,
  );
const buildStep = (files: string[], ...flags: string[]): TestStep => ({
  name: "some",
  command: ["node", "--test", ...flags],
  runner: "node",
  files,
  buffersOutput: true,
});
const runStep = (step: TestStep) => runTestStep(step, mkdtempSync(join(folder, "run-")), "");

test("each file has a network namespace of its own", async (t) => {
  t.mock.method(console, "log", () => undefined);
  // Each file waits for the other, because the kernel reuses the number of a namespace that is gone.
  const files = [
    ["a", "b"],
    ["b", "a"],
  ].map(([own = "", other = ""]) =>
    writeTest(
      own,
      `fs.writeFileSync("${folder}/${own}", fs.readlinkSync("/proc/self/ns/net"));
      const timer = setInterval(() => fs.existsSync("${folder}/${other}") && clearInterval(timer), 20);`,
    ),
  );
  const step = buildStep(files, "--import=./scripts/build/testNetwork.ts", "--test-concurrency=2");
  assert.equal((await runStep(step)).passed, 2);
  const namespaces = ["a", "b"].map((name) => readFileSync(join(folder, name), "utf8"));
  assert.equal(new Set([...namespaces, readlinkSync("/proc/self/ns/net")]).size, 3);
});

function prepareRepeats(...steps: TestStep[]) {
  const pending = mkdtempSync(join(folder, "pending-"));
  markStepsPending(pending, steps);
  return {
    run: (step: TestStep) =>
      runTestStep(step, mkdtempSync(join(folder, "run-")), "", getStepFile(pending, step)),
    select: () => selectPendingStages(pending, [{ name: "all", steps }])[0]?.steps,
  };
}

test("only failed files and steps that never started are left to repeat", async (t) => {
  t.mock.method(console, "log", () => undefined);
  const files = [
    writeTest("throws", "throw 1"),
    writeTest("killed", "process.kill(process.pid, 9)"),
    writeTest("unparsed", "("),
    writeTest("hook", "", "after(() => { throw 1; })"),
  ];
  const step = buildStep([writeTest("good", ""), ...files], "--test-concurrency=2");
  const other = { ...step, name: "other" };
  const { run, select } = prepareRepeats(step, other, { ...step, name: "skipped", skip: "why" });
  await run(step);
  assert.deepEqual(select(), [{ ...step, files }, other]);
  for (const name of ["throws", "killed", "unparsed"]) writeTest(name, "");
  const again = await run({ ...step, files });
  assert.deepEqual([again.files.length, select()?.[0]?.files], [4, files.slice(-1)]);
  const good = writeTest("good", "throw 1");
  await run({ ...step, files: [good] });
  assert.deepEqual(select()?.[0]?.files, [good, ...files.slice(-1)]);
});

test("a file that passed before the runner was interrupted is not repeated", async (t) => {
  t.mock.method(console, "log", () => undefined);
  const files = [
    writeTest("first", ""),
    writeTest("second", "process.kill(process.ppid, 2); throw 1"),
  ];
  const step = buildStep([...files, writeTest("third", "")], "--test-concurrency=1");
  const { run, select } = prepareRepeats(step);
  await run(step);
  assert.deepEqual(select()?.[0]?.files, step.files?.slice(1));
});

test("a quiet step prints only what fails, with the output of that file", async (t) => {
  const log = t.mock.method(console, "log", () => undefined);
  const print = async (name: string, body: string) => {
    log.mock.resetCalls();
    const files = [writeTest("noisy", 'console.log("noise")'), writeTest(name, body)];
    await runStep({ ...buildStep(files), isQuiet: true });
    const printed = log.mock.calls
      .slice(1, -1)
      .map((call) => String(call.arguments[0]))
      .join();
    assert.doesNotMatch(printed, /noise/);
    return printed;
  };
  assert.equal(await print("passes", ""), "");
  assert.match(
    await print("throws", 'console.error("a clue"); throw new Error("wrong")'),
    /✖ it \(\S+throws.test.ts:1\)\nError: wrong\n +at [^]*throws.test.ts:\na clue$/m,
  );
  writeModule(
    "cases.ts",
    'import { test } from "node:test"; await test("shared", () => { throw 1; });',
  );
  assert.match(
    await print("imports", 'console.log("a clue"); return import("./cases.ts")'),
    /imports.test.ts:\na clue$/m,
  );
  assert.match(await print("unparsed", "("), /unparsed.test.ts:\n[^]*SyntaxError/);
  assert.match(await print("killed", "process.kill(process.pid, 9)"), /signal: 'SIGKILL'/);
  assert.match(
    await print("late", 'setTimeout(() => { throw new Error("too late"); }, 50)'),
    /Error: too late/,
  );
});

test("a file that never ends fails at its deadline", async (t) => {
  const log = t.mock.method(console, "log", () => undefined);
  const shortenMinutes = writeModule(
    "clock.mjs",
    "const real = setTimeout; globalThis.setTimeout = (run, ms) => real(run, ms >= 60_000 ? 1 : ms);",
  );
  const leaking = writeTest("leaking", "", "setInterval(() => undefined, 1000)");
  const step = buildStep(
    [leaking],
    `--import=${join(repositoryRoot, shortenMinutes)}`,
    "--import=./test/support/fileDeadline.ts",
  );
  const { files } = await runStep({ ...step, env: { TEST_DEADLINE_FACTOR: "2" } });
  assert.deepEqual(
    files.map(({ file, hasPassed }) => [file, hasPassed]),
    [[leaking, false]],
  );
  const printed = log.mock.calls.map((call) => String(call.arguments[0])).join();
  assert.match(printed, /This file has not ended in 10 minutes\. Still open: /);
});

test("SCENARIO is refused where it would select nothing", async (t) => {
  process.env["SCENARIO"] = "some words";
  t.after(() => delete process.env["SCENARIO"]);
  for (const suite of [undefined, "faults", "examples"]) {
    await assert.rejects(
      buildSuiteStages(suite, folder),
      /SCENARIO=some words selects tests only in these suites: crash, /,
    );
  }
  await assert.rejects(buildSuiteStages("crash", folder), /no test in test\/e2e\/crash has these/);
});

test("only a failure in a stage that stops the run keeps later stages from starting", async (t) => {
  t.mock.method(console, "log", () => undefined);
  const buildStage = (stopsRun: boolean, ...names: string[]) => ({
    name: "some",
    stopsRun,
    steps: names.map((name): TestStep => ({ name, command: [name], buffersOutput: true })),
  });
  const listStarted = async (...stages: ReturnType<typeof buildStage>[]) =>
    [...(await runTestStages(stages, runStep)).keys()].map(({ name }) => name);
  const last = buildStage(false, "pwd");
  assert.deepEqual(await listStarted(buildStage(true, "false", "echo"), last), ["false", "echo"]);
  assert.deepEqual(
    await listStarted(buildStage(true, "true"), buildStage(false, "false", "echo"), last),
    ["true", "false", "echo", "pwd"],
  );
});

test("of make test's stages, only npm test stops the run", async () => {
  const stages = await buildSuiteStages(undefined, folder);
  assert.deepEqual(
    stages.filter(({ stopsRun }) => stopsRun).map(({ name }) => name),
    ["npm test"],
  );
});

test("the cache counts as filled only if the run has built nothing", () => {
  const [engine, etcd] = ["engine-0123456789abcdef", "etcd-3.7.4-0123456789abcdef"];
  assert.deepEqual(
    [[], [engine], [engine, etcd]].map((before) => describeCache(before, [engine, etcd])),
    [
      "Cache: empty; this run built engine, etcd-3.7.4",
      "Cache: partly filled; this run built etcd-3.7.4",
      "Cache: filled; this run built no tool",
    ],
  );
});

test("loading a suite finds a stale file or name, and runs nothing", async () => {
  const ran = join(folder, "ran");
  writeModule(
    "harness.ts",
    `import fs from "node:fs"; export const start = fs.writeFileSync("${ran}", "");`,
  );
  const load = async (text: string) => {
    const args = [
      "--no-warnings",
      "scripts/build/testImports.ts",
      join(repositoryRoot, writeModule("suite.ts", text)),
    ];
    const { exitCode, stderr } = await execa(process.execPath, args, {
      cwd: repositoryRoot,
      reject: false,
    });
    return `${String(exitCode)} ${stderr}`;
  };
  assert.equal(await load('import { start } from "./harness.ts";'), "0 ");
  assert.match(
    await load('import { strat } from "./harness.ts";'),
    /^1 \S+suite.ts: .* export named 'strat'$/,
  );
  assert.match(
    await load('import "./harnes.ts";'),
    /^1 \S+suite.ts: Cannot find module '\S+harnes.ts'/,
  );
  assert.equal(existsSync(ran), false);
});

test("the deadlines' factor is a number from 1 to 20", () => {
  assert.deepEqual([undefined, "", " 2.5 "].map(parseDeadlineFactor), [4, 4, 2.5]);
  for (const text of ["0", "2,5", "2x", "21"])
    assert.throws(() => parseDeadlineFactor(text), {
      message: RegExp(`^TEST_DEADLINE_FACTOR=${text}: expected`),
    });
});
