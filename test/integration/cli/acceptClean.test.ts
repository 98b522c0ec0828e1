/** Tests the clean-up of a killed acceptance run whose state the real Pulumi cannot open. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, globSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, test } from "node:test";
import { specialSecretSig, specialSigKey } from "@pulumi/pulumi/runtime/rpc.js";
import { execa } from "execa";
import { ensurePulumiCli } from "../../../lab/toolchain/engine.ts";
import { buildInitialStackConfig } from "../../../scripts/accept/settings.ts";
import { cleanUpKilledRuns } from "../../../scripts/accept/steps/pastRuns.ts";
import { getOwnProcessIdentity } from "../../../scripts/accept/steps/process.ts";
import { AcceptanceStack } from "../../../scripts/accept/steps/stack.ts";
import { setClusterSelection } from "../../../scripts/cli/stack/selection.ts";

const [cluster, region, account] = ["accept-00000001", "eu-west-1", "000000000001"];
const folder = mkdtempSync(join(tmpdir(), "etcd-accept-"));
const stackFile = join(folder, `Pulumi.${cluster}.yaml`);
const log = join(folder, "log");

const awsCalls: string[] = [];
const aws = createServer((request, response) => {
  void text(request).then((body) => {
    awsCalls.push(new URLSearchParams(body).get("Action") ?? "another call");
    const result = `<GetCallerIdentityResult><Account>${account}</Account></GetCallerIdentityResult>`;
    response.end(`<GetCallerIdentityResponse>${result}</GetCallerIdentityResponse>`);
  });
});
await once(aws.listen(0, "127.0.0.1"), "listening");
after(() => {
  aws.close();
  rmSync(folder, { recursive: true });
});

function createBackend(name: string): string {
  mkdirSync(join(folder, name));
  return `file://${join(folder, name)}`;
}

const runShell = { PULUMI_BACKEND_URL: createBackend("state"), PULUMI_CONFIG_PASSPHRASE: "first" };
delete process.env["AWS_PROFILE"];
Object.assign(process.env, runShell, {
  PATH: `${await ensurePulumiCli(() => undefined)}:${process.env["PATH"] ?? ""}`,
  PULUMI_HOME: join(folder, "home"),
  PULUMI_SKIP_UPDATE_CHECK: "true",
  AWS_ENDPOINT_URL: `http://127.0.0.1:${(aws.address() as AddressInfo).port}`,
  AWS_ACCESS_KEY_ID: "x",
  AWS_SECRET_ACCESS_KEY: "x",
});
writeFileSync(join(folder, "Pulumi.yaml"), "name: etcd-cluster\nruntime: nodejs\n");
setClusterSelection({ cwd: folder });

const owner = { ...getOwnProcessIdentity(), started: "at another time" };
await new AcceptanceStack(cluster, region, log, new AbortController().signal).create(
  buildInitialStackConfig({ cluster, region, account, owner, zones: [], adminCidrs: [] }),
);

// A run's state holds secrets as soon as it has a private key.
const pulumi = execa({ cwd: folder, env: { PULUMI_STACK: cluster } });
await pulumi`pulumi refresh --yes`;
const state = JSON.parse((await pulumi`pulumi stack export`).stdout) as { deployment: object };
const root = {
  urn: `urn:pulumi:${cluster}::etcd-cluster::pulumi:pulumi:Stack::etcd-cluster-${cluster}`,
  type: "pulumi:pulumi:Stack",
  outputs: { key: { [specialSigKey]: specialSecretSig, plaintext: '"a private key"' } },
};
const deployment = { ...state.deployment, resources: [root] };
await pulumi({ input: JSON.stringify({ ...state, deployment }) })`pulumi stack import`;

/** Runs the clean-up in a shell that differs from the run's, and aborts it before the destroy. */
async function cleanUpIn(shell: Record<string, string>) {
  Object.assign(process.env, runShell, shell);
  awsCalls.length = 0;
  const signal = AbortSignal.abort(new Error("aborted by the test"));
  const interruption = { runSignal: signal, cleanupSignal: signal };
  const lines: string[] = [];
  const printLine = (line: string) => lines.push(line);
  const isClean = await cleanUpKilledRuns({ log, interruption, printLine }, []);
  return { isClean, output: lines.join("\n") };
}

const otherShells = [
  ["without its stack", { PULUMI_BACKEND_URL: createBackend("other") }, /There is no stack accept/],
  ["with another passphrase", { PULUMI_CONFIG_PASSPHRASE: "second" }, /incorrect passphrase/],
] as const;

for (const [name, shell, pulumiError] of otherShells) {
  test(`a killed run ${name} is left alone, with the remedy`, async () => {
    const { isClean, output } = await cleanUpIn(shell);
    assert.match(output, /^the run accept-00000001 is left alone: Pulumi cannot open its state/);
    assert.match(output, pulumiError);
    assert.match(output, /In eu-west-1, .* the tag etcd-cluster:cluster=accept-00000001,/);
    assert.match(output, /or else delete Pulumi\.accept-00000001\.yaml\.$/);
    assert.deepEqual(awsCalls, ["GetCallerIdentity"]);
    assert.equal(isClean, false);
    assert.ok(existsSync(stackFile));
  });
}

test("with its stack and passphrase, the clean-up begins, even if the history is damaged", async () => {
  const history = globSync(join(folder, "state/.pulumi/history/*/*/*.history.json"));
  assert.equal(history.length, 1);
  for (const file of history) writeFileSync(file, "");
  const { output } = await cleanUpIn({});
  assert.match(output, /^the run accept-00000001 was killed; .*\n== `pulumi destroy`/);
});
