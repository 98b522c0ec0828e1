/** Tests what `--from` does and does not ask for, with the real command. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, beforeEach, test } from "node:test";
import { callCli } from "../../../support/inProcess/programs.ts";
import { startShellWithBucket } from "../shellWithBucket.ts";
import { production, staging } from "../twoAccounts.ts";

const shell = await startShellWithBucket();
after(() => {
  shell.stop();
});
beforeEach(() => {
  shell.reset();
});

const commands = ["backup list", "backup download", "logs m1", "events"];

async function run(line: string, variables: object = {}) {
  const env = { ...shell.variables, ...variables };
  const place = { env, extendEnv: false, cwd: shell.file(".") };
  return callCli(line.split(" "), place);
}

test("in a project of another account, --from runs no Pulumi, writes nothing, and says so", async () => {
  for (const command of commands) {
    const line = `--stack dev ${command} --from dev-${staging}-eu-central-1`;
    const { stderr } = await run(line, { AWS_PROFILE: "production" });
    assert.equal(
      stderr.split("\n")[0],
      "--from reads only that bucket, with this shell's credentials: no cluster is used",
    );
  }
  assert.equal(readFileSync(shell.file("ran"), "utf8"), "");
  assert.deepEqual(
    [...new Set(shell.calls)],
    ["GetCallerIdentity", "HEAD", "GET"].map((call) => `${production} eu-central-1 ${call}`),
  );
});

for (const [words, variables, region] of [
  [`dev-${staging}-eu-west-1-0a1b2c --region eu-central-1`, {}, "eu-west-1"],
  [`dev-${staging}-us-gov-west-1`, {}, "us-gov-west-1"],
  [`dev-${staging}-ap-southeast-2`, {}, "ap-southeast-2"],
  [`vault-${staging}-my-copy-1 --region eu-west-2`, { AWS_REGION: "eu-west-3" }, "eu-west-2"],
  ["vault", { AWS_DEFAULT_REGION: "eu-west-3" }, "eu-west-3"],
  ["vault", { AWS_PROFILE: "vault" }, "us-east-1"],
] as const) {
  test(`--from ${words} begins in ${region}`, async () => {
    await run(`backup list --from ${words}`, variables);
    assert.equal(shell.calls[0], `${staging} ${region} GetCallerIdentity`);
  });
}

test("without --from, a destroyed stack's refusal names it", async () => {
  shell.program("pulumi", `echo '{"deployment":{}}'`);
  for (const command of commands) {
    const { exitCode, stderr } = await run(command);
    assert.deepEqual(
      [exitCode, stderr.split("\n").at(-1)],
      [
        1,
        "If the cluster was destroyed and its bucket kept, `backup list`, `backup download`, `logs` and `events` work with --from CLUSTER-ACCOUNT-REGION",
      ],
    );
  }
});

test("what needs a machine is refused before AWS is asked", async () => {
  for (const [words, refusal] of [
    ["leader", /leader: with --from, name one of m1, /],
    ["m1 --follow", /'--from <bucket>' cannot be used with option '-f, --follow'/],
    ["m1 --since today", /--since today: /],
  ] as const) {
    const { exitCode, stderr } = await run(`logs ${words} --from vault`);
    assert.equal(exitCode, 2);
    assert.match(stderr, refusal);
  }
  assert.deepEqual(shell.calls, []);
});
