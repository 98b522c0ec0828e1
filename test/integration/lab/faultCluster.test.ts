/** Tests which cluster `make fault` takes, with the real Pulumi CLI. */

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { findLabCluster } from "../../../lab/cli/fault/cluster.ts";
import { RealEngine } from "../../support/lab/realEngine.ts";
import { clusterResources } from "../../support/operatorStack.ts";

test("a fault finds another program's cluster, and never guesses between two", async (t) => {
  // Nothing here calls AWS.
  const engine = await RealEngine.create("http://127.0.0.1:9");
  t.after(() => {
    engine.remove();
  });
  const deploy = async (name: string, stack: string): Promise<string> => {
    const folder = join(engine.folder, name);
    mkdirSync(folder);
    writeFileSync(join(folder, "Pulumi.yaml"), JSON.stringify({ name, runtime: "nodejs" }));
    const resources = clusterResources("etcd", name)
      .filter(({ type }) => !type.startsWith("tls:"))
      .map((each) => ({ ...each, custom: true }));
    const state = JSON.stringify({ version: 3, deployment: { resources } });
    writeFileSync(
      join(folder, "state.json"),
      state.replaceAll("dev::etcd-cluster::", `${stack}::${name}::`),
    );
    for (const args of [
      ["init", stack],
      ["import", "--file", "state.json"],
    ]) {
      const { failed, said } = await engine.pulumi(folder, ["stack", ...args]);
      assert.ok(!failed, said);
    }
    return folder;
  };
  const find = async (program?: string, stack?: string): Promise<string> => {
    const environment = { ...engine.env, PULUMI_STACK: stack ?? "dev" };
    const { members, region } = await findLabCluster(environment, { program, stack });
    return `${members.map(({ groupName }) => groupName).join()} in ${region}`;
  };
  await assert.rejects(find(), /the lab has no cluster: run `make up`/);
  await assert.rejects(find(join(engine.folder, "none")), /expected the folder of a Pulumi/);
  const shop = await deploy("shop", "prod");
  assert.equal(await find(), "shop-m1,shop-m2 in eu-central-1");
  await deploy("till", "dev");
  await assert.rejects(find(), /in organization\/shop\/prod, organization\/till\/dev: choose/);
  assert.equal(await find(undefined, "dev"), "till-m1,till-m2 in eu-central-1");
  await deploy("etcd-cluster", "dev");
  assert.equal(await find(), "etcd-cluster-m1,etcd-cluster-m2 in eu-central-1");
  assert.equal(await find(shop), "shop-m1,shop-m2 in eu-central-1");
});
