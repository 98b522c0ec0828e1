/** Tests that what is typed after `make` arrives as typed. */

import assert from "node:assert/strict";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { execa } from "execa";
import fc from "fast-check";
import { splitShellArguments } from "../../../lab/cli/operator.ts";
import { repositoryRoot } from "../../../lab/toolchain/engine.ts";
import { outputs } from "../../support/operatorStack.ts";
import { needs } from "../../support/programs.ts";

const scratch = mkdtempSync(join(tmpdir(), "etcd-make-"));
after(() => {
  rmSync(scratch, { recursive: true });
});

/** Writes a shell script into the folder that comes first on PATH. */
function program(name: string, script: string): string {
  writeFileSync(join(scratch, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  return join(scratch, name);
}

/** A make that installs nothing, and inherits nothing from the make that runs the tests. */
const quiet = ["-s", "-o", "node_modules/.package-lock.json"];
const plain = {
  cwd: repositoryRoot,
  extendEnv: false,
  env: {
    PATH: `${scratch}:${process.env["PATH"] ?? ""}`,
    NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"] ?? "",
  },
  stdin: "ignore",
  reject: false,
} as const;

function make(words: readonly string[], env: Record<string, string> = {}) {
  return execa("make", [...quiet, ...words], { ...plain, env: { ...plain.env, ...env } });
}

describe("a variable", needs("make"), () => {
  const executed = join(scratch, "executed");
  const value = `a$bc \${x} $(y) $$ $(shell touch ${executed}) \`touch ${executed}\` #;,%\\ "'(\n ü $`;
  // RUNBOOK and LABS are not in the Makefile's list; nothing knows the last one.
  const names = ["ARGS", "MEMBER", "JSON", "FROM", "TO", "STACK", "RUNBOOK", "LABS", "any_other"];
  const variables = Object.fromEntries(names.map((name) => [name, value]));
  const assignments = names.map((name) => `${name}=${value}`);
  const printer = program("printer", `printf '%s\\0' ${names.map((n) => `"$${n}"`).join(" ")}`);
  const nested = program("nested", `exec make ${quiet.join(" ")} status NODE=${printer}`);

  const routes: Record<string, (target: string) => ReturnType<typeof make>> = {
    "on the command line": (target) => make([target, `NODE=${printer}`, ...assignments]),
    "in the environment": (target) => make([target, `NODE=${printer}`], variables),
    "handed on to another make": (target) => make([target, `NODE=${nested}`, ...assignments]),
  };
  for (const [route, run] of Object.entries(routes)) {
    test(`${route} is neither expanded nor executed`, async () => {
      rmSync(executed, { force: true });
      for (const target of ["etcdctl", "backup", "import", "fault", "accept"]) {
        const { stdout, stderr } = await run(target);
        assert.equal(stdout, `${value}\0`.repeat(names.length), `make ${target}: ${stderr}`);
        assert.equal(existsSync(executed), false, `make ${target} ran a part of a value`);
      }
    });
  }

  test("that is empty or missing does not reach a script, and 0 does", async () => {
    const node = `NODE=${program("seed", 'echo "${SEED-unset}"')}`;
    const results = [
      await make(["status", node]),
      await make(["status", node, "SEED="]),
      await make(["status", node], { SEED: "" }),
      await make(["status", node, "SEED="], { SEED: "7" }),
      await make(["status", node, "SEED=0"]),
    ];
    assert.deepEqual(
      results.map(({ stdout }) => stdout),
      ["unset", "unset", "unset", "unset", "0"],
    );
  });

  test("becomes one argument of a script", async () => {
    const node = `NODE=${program("arguments", `printf '%s\\0' "$@"`)}`;
    const last = async (count: number, ...words: string[]): Promise<string[]> =>
      (await make([node, ...words])).stdout.split("\0").slice(-count - 1, -1);
    assert.deepEqual(await last(1, "backup"), ["backup"]);
    assert.deepEqual(await last(3, "backup", ...assignments), ["--json", "--member", value]);
    assert.deepEqual(await last(2, "import", ...assignments), ["--from", value]);
  });
});

describe("ARGS", needs("make", "python3"), () => {
  const resources = [
    { urn: "urn:pulumi:dev::p::pulumi:pulumi:Stack::p-dev", type: "pulumi:pulumi:Stack", outputs },
  ];
  program("pulumi", `cat <<'END'\n${JSON.stringify({ deployment: { resources } })}\nEND`);
  // The machine is this one: its shell gets ssh's last argument, and its etcdctl prints what it was
  // given.
  program("ssh", 'for last; do :; done\nexec sh -c "$last"');
  program("sudo", 'shift\nexec "$@"');
  writeFileSync(
    join(scratch, "sitecustomize.py"),
    'import os\nrun = os.execvp\nos.execvp = lambda file, words: run(file, words) if file == "python3" else run("printf", ["printf", "%s\\\\0", *words[1:]])\n',
  );
  const machine = { PROGRAM: scratch, PYTHONPATH: scratch };

  const cases: readonly [string, readonly string[]][] = [
    ["put k 'a$bc'", ["put", "k", "a$bc"]],
    ["del --prefix '/x/${tenant}'", ["del", "--prefix", "/x/${tenant}"]],
    [String.raw`put "C:\new" "^\d+\$ \"ü\""`, ["put", "C:\\new", '^\\d+$ "ü"']],
    ["put 東京\u3000駅 'one\ntwo' ''", ["put", "東京\u3000駅", "one\ntwo", ""]],
    ["put -- --key --endpoints=x", ["put", "--", "--key", "--endpoints=x"]],
    ["put -- snapshot save", ["put", "--", "snapshot", "save"]],
  ];
  for (const [line, words] of cases) {
    test(`${JSON.stringify(line)} reaches etcdctl on the member`, async () => {
      const { stdout, stderr } = await make(["etcdctl", `ARGS=${line}`], machine);
      // The typed words follow the default flags, of which the agent's key is the last.
      const received = stdout.split("\0").slice(0, -1);
      const start = received.indexOf("--key=/etc/etcd/pki/agent.key") + 1;
      // A write gets one more flag, by which the command learns its revision.
      const flagAt = words.includes("--") ? words.indexOf("--") : words.length;
      const expected = words.toSpliced(flagAt, 0, "--write-out=json");
      assert.deepEqual(received.slice(start), expected, stderr);
    });
  }

  test("bytes that are not UTF-8 are refused, not replaced", async () => {
    const line = `make ${quiet.join(" ")} etcdctl ARGS="put k $(printf 'caf\\351')"`;
    const env = { ...plain.env, ...machine };
    const { stdout, stderr } = await execa("sh", ["-c", line], { ...plain, env });
    assert.equal(stdout, "");
    assert.match(stderr, /argument 3 is not UTF-8/);
  });

  test("reaches make accept's script without a shell", async () => {
    const { stderr } = await make(["accept", "ARGS=--help '--no$such option';x"]);
    assert.match(stderr, /^accept: Unknown option '--no\$such option;x'/);
  });

  test("is split as a shell splits it", async () => {
    const ordinary = ["a", "ü", "\u00a0", "\u3000", "\r", " ", "\t"];
    const special = ["'", '"', "\\", "$", "`", "\n", "#"];
    const text = (units: readonly string[]) => fc.string({ unit: fc.constantFrom(...units) });
    const escaped = [...ordinary, ...special].map((each) => `\\${each}`);
    const part = fc.oneof(
      text([...ordinary, ...escaped]),
      text([...ordinary, ...special.slice(1)]).map((each) => `'${each}'`),
      text([...ordinary, ...escaped, "'", "\n", "#"]).map((each) => `"${each}"`),
    );
    const lines = fc.sample(fc.array(part), { numRuns: 500, seed: 1 }).map((all) => all.join(""));
    const script = lines.map((line) => `printf '%s\\0' first ${line}\nprintf '\\1'\n`).join("");
    const { stdout } = await execa("sh", { input: script });
    const answers = stdout.split("\u0001");
    for (const [at, line] of lines.entries()) {
      const expected = answers[at]?.split("\0").slice(1, -1);
      assert.deepEqual(splitShellArguments(line), expected, JSON.stringify(line));
    }
    assert.deepEqual(splitShellArguments("a\nb c\\"), ["a", "b", "c\\"]);
  });
});
