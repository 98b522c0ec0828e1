/** Tests that the lab finds a cluster's etcd version in a record that Pulumi has encrypted. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { specialSecretSig, specialSigKey } from "@pulumi/pulumi/runtime/rpc.js";

const scratch = mkdtempSync(join(tmpdir(), "etcd-secret-record-"));
// Before the modules read it.
process.env["ETCD_LAB_STATE"] = join(scratch, "state");
const { ensurePulumiCli } = await import("../../../lab/toolchain/engine.ts");
const { getStackStatePath, pulumiBackendFolder, refreshMergedConfig } =
  await import("../../../lab/cli/stackConfig.ts");

after(() => {
  rmSync(scratch, { recursive: true });
});

test("a stack with a secret argument keeps its running version", async () => {
  writeFileSync(join(scratch, "Pulumi.yaml"), "name: shop\nruntime: nodejs\n");
  mkdirSync(pulumiBackendFolder, { recursive: true });
  Object.assign(process.env, {
    PATH: await ensurePulumiCli(() => undefined),
    PULUMI_HOME: join(scratch, "home"),
    PULUMI_BACKEND_URL: `file://${pulumiBackendFolder}`,
    PULUMI_CONFIG_PASSPHRASE: "test",
    PULUMI_SKIP_UPDATE_CHECK: "true",
  });
  const runStackCommand = (args: string[], input = "") =>
    execFileSync("pulumi", ["stack", ...args], { cwd: scratch, input, stdio: "pipe" }).toString();
  runStackCommand(["init", "dev"]);
  const type = "etcd-cluster:index:Transition";
  const etcdVersion = { [specialSigKey]: specialSecretSig, plaintext: '"3.6.17"' };
  const exported = JSON.parse(runStackCommand(["export"])) as { deployment: object };
  const resources = [
    { urn: `urn:pulumi:dev::shop::${type}::etcd`, type, outputs: { etcdVersion } },
  ];
  const deployment = { ...exported.deployment, resources };
  runStackCommand(["import"], JSON.stringify({ ...exported, deployment }));
  const state = readFileSync(getStackStatePath({ project: "shop", stack: "dev" }), "utf8");
  assert.ok(!state.includes("3.6.17"), state);

  const versions: string[] = [];
  await refreshMergedConfig(["preview"], scratch, "dev", (version) => {
    versions.push(version);
    return Promise.resolve({ node: { path: "/node" } });
  });
  assert.deepEqual(versions, ["3.6.17"]);
});
