/** Tests which files the lint of `make test` checks again after a change. */

import assert from "node:assert/strict";
import { appendFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { execa } from "execa";
import { repositoryRoot } from "../../../lab/toolchain/engine.ts";

/** Its only rule prints each file's name, and refuses the word "wrong". */
const config = `const create = (context) => ({ Program(node) {
  console.error(context.filename.split("/").at(-1));
  if (context.sourceCode.text.includes("wrong")) context.report({ node, message: "wrong" });
} });
export default [{ files: ["*.ts"], plugins: { own: { rules: { rule: { create } } } }, rules: { "own/rule": 2 } }];`;

test("a file is checked until it passes, and after a change of its imports or the rules", async (t) => {
  const cwd = mkdtempSync(join(tmpdir(), "etcd-lint-"));
  t.after(() => {
    rmSync(cwd, { recursive: true });
  });
  await execa("git", ["init", "--quiet"], { cwd });
  const appendAndLint = async (texts: Record<string, string>) => {
    for (const [file, text] of Object.entries(texts)) appendFileSync(join(cwd, file), text);
    const { exitCode, stderr } = await execa(
      process.execPath,
      ["--no-warnings", join(repositoryRoot, "scripts/build/testLint.ts")],
      { cwd, env: { XDG_CACHE_HOME: cwd }, reject: false },
    );
    return [exitCode, ...stderr.split("\n").sort()].join(" ");
  };
  const project = {
    "eslint.config.mjs": config,
    "tsconfig.json": '{ "compilerOptions": { "module": "preserve" } }',
    "a.ts": 'import "./b.ts";',
    "b.ts": 'export * as c from "./c.ts";',
    "c.ts": "export {};",
    "d.ts": "export {};",
  };
  assert.equal(await appendAndLint(project), "0 a.ts b.ts c.ts d.ts");
  assert.equal(await appendAndLint({ "c.ts": "// wrong" }), "1 a.ts b.ts c.ts");
  assert.equal(await appendAndLint({}), "1 c.ts");
  assert.equal(await appendAndLint({ "eslint.config.mjs": "\n" }), "1 a.ts b.ts c.ts d.ts");
});
