/** Tests the warning of `etcdctl auth enable`. */

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { runEtcdctlCommand } from "../../../../scripts/cli/commands/etcdctl.ts";
import { setClusterSelection } from "../../../../scripts/cli/stack/selection.ts";
import { clusterResources } from "../../../support/operatorStack.ts";
import { startShell } from "../twoAccounts.ts";

const shell = await startShell();
after(() => {
  shell.stop();
});
for (const name of Object.keys(process.env)) {
  if (name.startsWith("AWS_")) Reflect.deleteProperty(process.env, name);
}
Object.assign(process.env, shell.variables, { AWS_PROFILE: "staging" });
setClusterSelection({ stack: "dev" });

for (const [line, enabled, exitCode, warns] of [
  ["auth enable", "false", 0, true],
  ["-w json au en", undefined, 0, true],
  ["auth enable", "true", 0, false],
  ["auth enable", "false", 1, false],
  ["auth enable --help", "false", 0, false],
  ["auth status", "false", 0, false],
] as const) {
  test(`${line}, exit code ${exitCode}, accessControl ${enabled}: warns ${warns}`, async (t) => {
    const resources = clusterResources();
    const type = "etcd-cluster:index:Transition";
    const outputs = { settings: { "accessControl.enabled": enabled } };
    const urn = `urn:pulumi:dev::etcd-cluster::${type}::etcd`;
    shell.reset([...resources, { urn, type, outputs, parent: resources[0]?.urn }]);
    shell.program("ssh", `exit ${exitCode}`);
    const { mock } = t.mock.method(process.stderr, "write", () => true);
    assert.equal(await runEtcdctlCommand(line.split(" "), undefined), exitCode);
    const said = mock.calls.map((call) => String(call.arguments[0])).join("");
    assert.equal(/^warning: .* off again.* accessControl\.enabled/m.test(said), warns, said);
  });
}
