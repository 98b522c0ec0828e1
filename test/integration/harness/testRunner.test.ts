/** Tests how the test runner counts results, and shares work among labs. */

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { describe, test } from "node:test";
import { execa } from "execa";
import { repositoryRoot } from "../../../lab/toolchain/engine.ts";
import {
  countStepResults,
  parseJestReport,
  parseTapReport,
  type TestStepResults,
} from "../../../scripts/build/testRunner/testResults.ts";
import { planParallelLabs } from "../../../scripts/build/testRunner/parallelLabs.ts";
import { needs } from "../../support/programs.ts";

const oneOfTwo = `TAP version 13
# Subtest: a member
    # Subtest: is started
    ok 1 - is started
      ---
      duration_ms: 0.9
      ...
    # Subtest: is stopped
    not ok 2 - is stopped
      ---
      duration_ms: 2.9
      location: '/p/a.test.ts:2:45'
      failureType: 'testCodeFailure'
      error: |-
        the value is 1

        1 !== 2
      code: 'ERR_ASSERTION'
      ...
    1..2
not ok 1 - a member
  ---
  failureType: 'subtestsFailed'
  error: '1 subtest failed'
  code: 'ERR_TEST_FAILURE'
  ...
# pass 1
# fail 1
# cancelled 0
`;

const tap = "TAP version 13\n1..3\n# tests 3\n# suites 1\n# pass 2\n# fail 1\n# cancelled 0\n";

describe("how many tests a step counts as", () => {
  const cases: readonly [string, TestStepResults, Pick<TestStepResults, "passed" | "failed">][] = [
    [
      "a check that succeeds",
      countStepResults(true, undefined, undefined),
      { passed: 1, failed: 0 },
    ],
    ["a check that fails", countStepResults(false, undefined, undefined), { passed: 0, failed: 1 }],
    [
      "tests with a failure",
      countStepResults(false, parseTapReport, tap),
      { passed: 2, failed: 1 },
    ],
    [
      "tests that all pass",
      countStepResults(true, parseTapReport, "# pass 5\n# fail 0\n# cancelled 0\n"),
      { passed: 5, failed: 0 },
    ],
    [
      "tests that pass, and then the program fails",
      countStepResults(false, parseTapReport, "# pass 5\n# fail 0\n# cancelled 0\n"),
      { passed: 5, failed: 1 },
    ],
    [
      "a test that was cancelled",
      countStepResults(false, parseTapReport, "# pass 1\n# fail 0\n# cancelled 1\n"),
      { passed: 1, failed: 1 },
    ],
    [
      "no test at all",
      countStepResults(true, parseTapReport, "# pass 0\n# fail 0\n"),
      { passed: 0, failed: 1 },
    ],
    ["no report", countStepResults(true, parseJestReport, undefined), { passed: 0, failed: 1 }],
    [
      "half a report",
      countStepResults(true, parseJestReport, '{"numPassedTests": 3,'),
      { passed: 0, failed: 1 },
    ],
    [
      "jest with a suite that cannot be loaded",
      countStepResults(
        false,
        parseJestReport,
        JSON.stringify({ numPassedTests: 7, numFailedTests: 2, numRuntimeErrorTestSuites: 1 }),
      ),
      { passed: 7, failed: 3 },
    ],
  ];
  for (const [name, count, expected] of cases) {
    test(name, () => {
      assert.deepEqual({ passed: count.passed, failed: count.failed }, expected);
    });
  }
});

describe("skipped tests in the summary", () => {
  test("Node's runner: with the reason, and without other lines that mention one", () => {
    const report = [
      "    ok 1 - etcd 3.5 # SKIP not built",
      "ok 2 - a zone # SKIP",
      "ok 3 - says # skip",
      "# skipped 2",
    ];
    assert.deepEqual(parseTapReport(report.join("\n")).skipped, ["etcd 3.5 (not built)", "a zone"]);
  });

  test("jest", () => {
    const [skipped, passed] = ["pending", "passed"].map((status) => ({
      fullName: `a plan is ${status}`,
      status,
      failureMessages: [],
    }));
    const report = { testResults: [{ name: "/p/b.test.ts", assertionResults: [skipped, passed] }] };
    assert.deepEqual(parseJestReport(JSON.stringify(report)).skipped, ["a plan is pending"]);
  });
});

describe("failed tests in the summary", () => {
  test("Node's runner: the test itself, not what contains it", () => {
    assert.deepEqual(parseTapReport(oneOfTwo).failures, [
      "is stopped\n  location: '/p/a.test.ts:2:45'\n  error: |-\n  the value is 1\n  1 !== 2",
    ]);
  });

  test("jest: a failed test, and a suite that cannot be loaded", () => {
    const report = {
      testResults: [
        {
          name: "/p/b.test.ts",
          message: "ignored: the tests say it",
          assertionResults: [
            { fullName: "a plan waits", status: "passed", failureMessages: [] },
            { fullName: "a plan acts", status: "failed", failureMessages: ["Error: no\n at x"] },
          ],
        },
        { name: "/p/c.test.ts", message: "cannot find ./d", assertionResults: [] },
      ],
    };
    assert.deepEqual(parseJestReport(JSON.stringify(report)).failures, [
      "a plan acts\n  Error: no\n   at x",
      "/p/c.test.ts\n  cannot find ./d",
    ]);
  });
});

test("labs side by side have a name and a seed each, and share the load of one", () => {
  const labs = planParallelLabs({ LABS: "2", SEED: "7" }, "claims");
  assert.deepEqual(
    labs.map(({ env }) => [env["ETCD_LAB_NAME"]?.at(-1), env["SEED"], env["LOAD"]]),
    [
      ["1", "7", "50"],
      ["2", "8", "50"],
    ],
  );
  assert.deepEqual(planParallelLabs({ LABS: "1" }, "claims"), []);
  assert.throws(() => planParallelLabs({ LABS: "many" }, "claims"), /LABS=many: expected a number/);
});

test("a lab whose cases were all taken by others has not failed", () => {
  const skipping = (why: string) => (): TestStepResults => ({
    passed: 0,
    failed: 0,
    failures: [],
    skipped: [why],
  });
  assert.equal(countStepResults(true, skipping("zone: in another lab"), "").failed, 0);
  assert.equal(countStepResults(true, skipping("zone: not here"), "").failed, 1);
});

describe(".ci/run", needs("make"), () => {
  const runner = `exec '${process.execPath}' '${repositoryRoot}/scripts/build/test.ts' unit`;
  /** Runs a copy of it. `npm` and test.sh are stand-ins, which start the real test runner. */
  async function runCi(npm: string, rest = runner) {
    const folder = mkdtempSync(join(tmpdir(), "etcd-ci-"));
    const scripts = {
      ".ci/run": readFileSync(join(repositoryRoot, ".ci/run"), "utf8"),
      Makefile: "test:\n\t@bash scripts/build/test.sh\n",
      "scripts/build/test.sh": `echo test.sh "$@"; [ $# = 1 ] || ${rest}`,
      "bin/npm": `#!/bin/sh\necho "npm $*"\n${npm}`,
    };
    try {
      for (const [name, text] of Object.entries(scripts)) {
        mkdirSync(dirname(join(folder, name)), { recursive: true });
        writeFileSync(join(folder, name), text, { mode: 0o755 });
      }
      const env = { PATH: `${folder}/bin:${process.env["PATH"] ?? ""}` };
      const { exitCode, stdout } = await execa(join(folder, ".ci/run"), { env, reject: false });
      const lines = stdout.replaceAll(/^STAGE[^]*?^Processor: .*, \d+ cores; .*/gim, "(times)");
      return [exitCode, ...lines.split("\n").filter((line) => line !== "")];
    } finally {
      rmSync(folder, { recursive: true });
    }
  }
  const record = (failed: number) => `[ "$1" = test ] || exit 0
    for step in types 'unit tests' 'command tests'; do
      echo '{"passed":2,"failed":${failed},"failures":[],"skipped":[],"files":[],"beganAt":0,"endedAt":1}' > "$TEST_RESULTS_DIR/$step.report"
    done
    ${runner}`;
  const start = ["test.sh --debian", "npm ci"];

  test("counts the steps of npm test without repeating them", async () => {
    assert.deepEqual(await runCi(record(0)), [
      0,
      ...start,
      "npm test",
      "(times)",
      "6 passed, 0 failed",
      "test.sh",
      "(times)",
      "6 passed, 0 failed",
    ]);
  });

  test("ends with every failure of npm test, and the totals", async () => {
    const [exitCode, ...lines] = await runCi(record(1));
    assert.deepEqual(
      [exitCode, ...lines.slice(-5)],
      [
        2,
        "Failed (`make test-failed` repeats these):",
        "unit tests: (see above)",
        "command tests: (see above)",
        "types: (see above)",
        "6 passed, 3 failed",
      ],
    );
  });

  test("fails if npm test fails, whatever it has recorded", async () => {
    const [exitCode] = await runCi(record(0).replace("exec ", "") + "; exit 7");
    assert.equal(exitCode, 7);
  });

  test("fails, and ends with the totals, if the rest of make test fails", async () => {
    const [exitCode, ...lines] = await runCi(record(0), "{ echo 6 passed, 1 failed; exit 1; }");
    assert.deepEqual([exitCode, lines.at(-1)], [2, "6 passed, 1 failed"]);
  });

  test("fails with a count if npm ci fails", async () => {
    const end = ["npm ci && npm test ran no test.", "0 passed, 1 failed"];
    assert.deepEqual(await runCi("exit 1"), [1, ...start, ...end]);
  });
});
