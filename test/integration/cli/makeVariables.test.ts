/** Tests that what is typed after `make` arrives as typed. */

import assert from "node:assert/strict";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { execa } from "execa";
import { repositoryRoot } from "../../../lab/toolchain/engine.ts";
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
  const names = ["KIND", "MEMBER", "HOW", "PROGRAM", "STACK", "RUNBOOK", "LABS", "any_other"];
  const variables = Object.fromEntries(names.map((name) => [name, value]));
  const assignments = names.map((name) => `${name}=${value}`);
  const printer = program("printer", `printf '%s\\0' ${names.map((n) => `"$${n}"`).join(" ")}`);
  const nested = program("nested", `exec make ${quiet.join(" ")} env NODE=${printer}`);

  const routes: Record<string, (target: string) => ReturnType<typeof make>> = {
    "on the command line": (target) => make([target, `NODE=${printer}`, ...assignments]),
    "in the environment": (target) => make([target, `NODE=${printer}`], variables),
    "handed on to another make": (target) => make([target, `NODE=${nested}`, ...assignments]),
  };
  for (const [route, run] of Object.entries(routes)) {
    test(`${route} is neither expanded nor executed`, async () => {
      rmSync(executed, { force: true });
      for (const target of ["env", "fault"]) {
        const { stdout, stderr } = await run(target);
        assert.equal(stdout, `${value}\0`.repeat(names.length), `make ${target}: ${stderr}`);
        assert.equal(existsSync(executed), false, `make ${target} ran a part of a value`);
      }
    });
  }

  test("that is empty or missing does not reach a script, and 0 does", async () => {
    const node = `NODE=${program("seed", 'echo "${SEED-unset}"')}`;
    const results = [
      await make(["env", node]),
      await make(["env", node, "SEED="]),
      await make(["env", node], { SEED: "" }),
      await make(["env", node, "SEED="], { SEED: "7" }),
      await make(["env", node, "SEED=0"]),
    ];
    assert.deepEqual(
      results.map(({ stdout }) => stdout),
      ["unset", "unset", "unset", "unset", "0"],
    );
  });
});

test("`make fault` without a lab says at once what to do", needs("make"), async () => {
  const noLab = { ETCD_LAB_STATE: join(scratch, "no-lab") };
  const { stderr } = await make(["fault", "KIND=machine"], noLab);
  assert.match(stderr, /no lab is running; `make up` starts one/);
});
