/**
 * Follows runbooks in a project that has only the packed package and a program like the README's.
 * Each is followed twice: with `pulumi config set` in place of the argument, and then as written.
 */

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, before, describe, test } from "node:test";
import { findBuiltEtcdFolder, defaultLabEtcdVersion } from "../../../lab/toolchain/artifacts.ts";
import { copyOut, programFolder } from "../examples/harness/project.ts";
import { labEnvironment, make, run, uninterrupted } from "../lab/support.ts";
import { readSteps, unattended } from "./rehearsals.ts";

let folder = "";
let env: Record<string, string> = {};

async function runShell(script: string) {
  const place = { cwd: folder, env, timeoutSeconds: 2400 };
  const { code, stdout, stderr } = await run("bash", ["-euxo", "pipefail", "-c", script], place);
  return { code, stdout, stderr, tail: `${stdout.slice(-6000)}\n${stderr.slice(-6000)}` };
}

async function mustRunShell(script: string): Promise<string> {
  const { code, stdout, tail } = await runShell(script);
  assert.equal(code, 0, tail);
  return stdout.trim();
}

/** The commands that replace or add one argument in index.ts. */
function editProgram(line: string): string {
  const name = line.split(":")[0] ?? "";
  return `sed -i -e '/^  ${name}:/d' -e '/^});/i\\  ${line}' index.ts`;
}

/** A runbook as one script, because its blocks share variables. */
function buildScript(address: string, change: "arguments" | "config"): string {
  return readSteps(address)
    .flatMap(({ args, commands }) =>
      args.length > 0 && change === "arguments"
        ? args.map(editProgram)
        : commands
            .trimEnd()
            .split("\n")
            .map((line) => unattended(line, "etcd-again")),
    )
    .join("\n");
}

/** Follows a runbook without changing the argument, and expects it to stop at its first check. */
async function assertStopsAtCheck(address: string, message: RegExp): Promise<void> {
  const stackFile = join(folder, "Pulumi.dev.yaml");
  const config = readFileSync(stackFile, "utf8");
  const { code, stdout, stderr, tail } = await runShell(buildScript(address, "config"));
  writeFileSync(stackFile, config);
  assert.equal(code, 1, tail);
  assert.match(stderr.match(/^\+ .*/gm)?.at(-1) ?? "", /^\+ etcd-cluster settings /, tail);
  assert.match(stderr, message);
  assert.match(stdout, /warning: etcd-cluster:\w+ is set in the stack's config, but no cluster/);
  await assertDataIntact();
}

async function assertDataIntact(): Promise<void> {
  assert.equal(await mustRunShell("etcd-cluster etcdctl -- get kept --print-value-only"), "yes");
}

const runbooks = {
  rotation: "runbooks/certificates.md#rotate-a-certificate-authority",
  accessControl: "runbooks/access-control.md#access-control",
  destroy: "runbooks/destroy.md#destroy-a-cluster-and-bring-its-data-back",
};

// This needs no lab and is never skipped: a file that runs no test counts as failed.
test("each of these runbooks changes an argument of the program", () => {
  for (const address of Object.values(runbooks)) {
    assert.match(buildScript(address, "arguments"), /^sed -i .* index\.ts$/m, address);
  }
});

const skip = Boolean(process.env["RUNBOOK"]) && "RUNBOOK selects rehearsals";

describe("in a user's own program", { skip }, () => {
  before(async () => {
    folder = await copyOut(join(programFolder, "own-program"));
    const lab = await make("lab", {}, 1800);
    assert.equal(lab.code, 0, lab.stdout + lab.stderr);
    env = { ...(await labEnvironment()), ...uninterrupted };
    env["PATH"] = `${dirname(folder)}/node_modules/.bin:${env["PATH"] ?? ""}`;
    await mustRunShell(`pulumi stack init dev
      pulumi up --yes --skip-preview
      etcd-cluster etcdctl -- put kept yes`);
  });

  after(async () => {
    await make("down");
  });

  test("a downloaded backup is a snapshot that etcdutl restores", async () => {
    await mustRunShell(`etcd-cluster backup create
      file=$(etcd-cluster backup download)
      ${join(findBuiltEtcdFolder(defaultLabEtcdVersion) ?? "", "etcdutl")} snapshot restore "$file" --data-dir restored`);
  });

  test("logs takes `leader`, and a unit", async () => {
    const readUnit = (unit: string) => mustRunShell(`etcd-cluster logs leader --unit ${unit}`);
    const [agent, etcd] = [await readUnit("agent"), await readUnit("etcd")];
    assert.match(agent, /Started agent-boot\.service/);
    assert.match(etcd, / etcd\[\d+\]: /);
    assert.doesNotMatch(agent, / etcd\[\d+\]: /);
  });

  test("rotate a certificate authority", async () => {
    const address = runbooks.rotation;
    const readAuthorities = () =>
      mustRunShell(`etcd-cluster connect -- sh -c 'cat "$ETCDCTL_CACERT"'`);
    const old = await readAuthorities();
    await assertStopsAtCheck(address, /certificateAuthorities is 1, not 1\+2/);
    await mustRunShell(buildScript(address, "arguments"));
    assert.notEqual(await readAuthorities(), old);
    await assertDataIntact();
  });

  test("after that roll, a refresh finds no change, although the provider has default tags", async () => {
    await mustRunShell("pulumi preview --refresh --expect-no-changes --diff");
  });

  test("access control", async () => {
    const address = runbooks.accessControl;
    await assertStopsAtCheck(address, /accessControl\.users\.app\[0\]\.access is not set/);
    const output = await mustRunShell(buildScript(address, "arguments"));
    assert.match(output, /^Authentication Status: true$/m);
    await assertDataIntact();
  });

  test("destroy, bring the data back, and purge", async () => {
    const address = runbooks.destroy;
    await assertStopsAtCheck(address, /deletionProtection is false, not true/);
    // A terminal goes on after a failed check, so the line that destroys has its own.
    const destroy = /^.*pulumi destroy.*$/m.exec(buildScript(address, "arguments"))?.[0];
    assert.equal((await runShell(destroy ?? "")).code, 1);
    await assertDataIntact();
    await mustRunShell(buildScript(address, "arguments"));
    await mustRunShell("etcd-cluster purge shop --confirm shop");
    await assertDataIntact();
  });
});
