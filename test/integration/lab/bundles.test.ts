/**
 * Tests when the lab builds the bundles again, in a checkout whose build scripts only count their
 * runs.
 */

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, test } from "node:test";
import { ensureBundlesBuilt } from "../../../lab/toolchain/agent.ts";

const checkout = mkdtempSync(join(tmpdir(), "etcd-cluster-bundles-"));
const at = (name: string) => join(checkout, name);
after(() => {
  rmSync(checkout, { recursive: true });
});

function write(name: string, text: string) {
  mkdirSync(dirname(at(name)), { recursive: true });
  writeFileSync(at(name), text);
}

async function builds() {
  write("runs", "");
  await ensureBundlesBuilt(checkout);
  return readFileSync(at("runs"), "utf8").length;
}

test("the bundles are built after a change of a source or of a bundle, and not otherwise", async () => {
  const count = `(await import("node:fs")).appendFileSync(${JSON.stringify(at("runs"))}, ".");`;
  for (const name of ["agent", "cli"]) write(`scripts/build/${name}.mjs`, count);
  assert.deepEqual([await builds(), await builds()], [2, 0]);
  for (const name of [
    "scripts/agent/main.ts",
    "components/contract/names/tags.ts",
    "docs/runbooks/members.md",
    "package-lock.json",
    "components/dist/agent.tar.gz",
    "components/dist/cli/lib/main.js",
  ]) {
    for (const text of ["one", "two"]) {
      write(name, text);
      assert.deepEqual([await builds(), await builds()], [2, 0], name);
    }
  }
  renameSync(at("docs/runbooks/members.md"), at("docs/runbooks/restore.md"));
  assert.equal(await builds(), 2);
  for (const name of ["components/dist/index.js", "components/node_modules/a/b.js"])
    write(name, "");
  assert.equal(await builds(), 0);
});

test("a build that fails is tried again", async () => {
  write("scripts/build/cli.mjs", "process.exitCode = 1;");
  await assert.rejects(builds(), /exit code 1/);
  await assert.rejects(builds(), /exit code 1/);
});

test("a build that fails is reported only when the other has ended", async () => {
  const finish = `(await import("node:fs")).writeFileSync(${JSON.stringify(at("runs"))}, "ended");`;
  write("scripts/build/agent.mjs", `await new Promise((done) => setTimeout(done, 500)); ${finish}`);
  write("scripts/build/cli.mjs", "process.exitCode = 1;");
  await assert.rejects(builds(), /exit code 1/);
  assert.equal(readFileSync(at("runs"), "utf8"), "ended");
});
