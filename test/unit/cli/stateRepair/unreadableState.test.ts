/** Tests which name confirms `state repair` while a half-written file hides the cluster's. */

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename } from "node:path";
import { after, test } from "node:test";
import { callCli } from "../../../support/inProcess/programs.ts";
import { staging, startShell, stateIn } from "../twoAccounts.ts";

const shell = await startShell();
after(() => {
  shell.stop();
});

const attrsFile = shell.file(".pulumi/dev.json.attrs");
mkdirSync(shell.file(".pulumi"));
shell.program(
  "pulumi",
  `[ ! -e '${attrsFile}' ] || { echo "error: failed to load checkpoint: EOF" >&2; exit 255; }
  echo "$1" >> '${shell.file("ran")}'
  [ "$1" != stack ] || cat '${shell.file("state")}'`,
);

async function repair(...flags: string[]) {
  shell.reset(stateIn(staging));
  shell.results.set("ListKeys", "{}");
  writeFileSync(attrsFile, "");
  const backend = `file://${shell.file("")}`;
  const { stderr } = await callCli(["state", "repair", ...flags], {
    cwd: shell.file(""),
    env: { ...shell.variables, AWS_PROFILE: "staging", PULUMI_BACKEND_URL: backend },
    extendEnv: false,
  });
  return { stderr, isUnlocked: readFileSync(shell.file("ran"), "utf8").includes("cancel") };
}

test("the cluster's name confirms, and so does the folder's, which a dry run suggests", async () => {
  for (const name of ["dev", basename(shell.file(""))]) {
    const { stderr, isUnlocked } = await repair("--confirm", name);
    assert.ok(isUnlocked, stderr);
  }
});

test("another cluster's name is refused before the lock is released", async () => {
  for (const flags of [[], ["--cluster", "prod"]]) {
    const { stderr, isUnlocked } = await repair(...flags, "--confirm", "prod");
    assert.match(stderr, /the stack has dev, not prod/);
    assert.equal(isUnlocked, false);
  }
});
