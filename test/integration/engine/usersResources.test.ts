/** Tests users' resources as children and dependents of the components, with the real engine. */

import assert from "node:assert/strict";
import { test } from "node:test";

import type * as sdk from "@pulumi/pulumi";

import type { RunOptions, RunResult } from "../../support/engine/standInStack.ts";
import { beforeRelease } from "../../support/repetitions.ts";
import { destroy, ownStack } from "./ownedStack.ts";

const { stack, run, succeed, empty } = await ownStack({ size: 1, deletionProtection: false });

/** Gives each component a child, a dependent, and a resource that is both, with a child. */
const program: RunOptions["program"] = ({ Topic, settings, ...etcd }) => {
  const { LABEL: displayName = "", PARTS } = process.env;
  const { region, adminCidrs, artifacts = {} } = settings;
  const components: Record<string, sdk.Resource> = {};
  if (PARTS === undefined) {
    components["cluster"] = new etcd.EtcdCluster("etcd", settings);
  } else {
    const network = new etcd.Network("etcd", { region });
    const { vpcId, subnetIds } = network;
    const parts = {
      network,
      authority: new etcd.TlsAuthority("etcd"),
      bucket: new etcd.BackupBucket("etcd", { region, deletionProtection: false }),
      balancer: new etcd.LoadBalancer("etcd", { vpcId, subnetIds }),
    };
    const own = { adminCidrs, artifacts, size: 1, deletionProtection: false };
    Object.assign(components, parts, {
      group: new etcd.EtcdNodeGroup("etcd", { ...parts, ...own }),
    });
  }
  for (const [label, parent] of Object.entries(components)) {
    const add = (kind: string, opts: sdk.CustomResourceOptions) =>
      new Topic(`own-${label}-${kind}`, { name: `${label}-${kind}`, displayName }, opts);
    add("child", { parent });
    add("dependent", { dependsOn: [parent] });
    add("inner", { parent: add("both", { parent, dependsOn: [parent] }) });
  }
  return {};
};

const listOwn = ({ operations }: RunResult): string[] =>
  operations.flatMap(({ kind, name }) => (name.startsWith("own-") ? `${kind} ${name}` : [])).sort();

async function createUpdateAndDestroy(labels: string[], env: Record<string, string> = {}) {
  const expect = (operation: string) =>
    labels.flatMap((label) =>
      ["both", "child", "dependent", "inner"].map((kind) => `${operation} own-${label}-${kind}`),
    );
  const created = await succeed({}, { program, env });
  assert.deepEqual(listOwn(created), expect("create"));
  const updated = await succeed({}, { program, env: { ...env, LABEL: "new" } });
  assert.deepEqual(listOwn(updated), expect("update"));
  assert.equal(updated.operations.length, expect("update").length);
  assert.deepEqual(listOwn(await succeed({}, destroy)), expect("delete"));
}

test("a cluster's child, dependent, and resource that is both live like any other", async () => {
  await createUpdateAndDestroy(["cluster"]);
});

test("so do those of the five parts", beforeRelease, async () => {
  empty();
  const labels = ["authority", "balancer", "bucket", "group", "network"];
  await createUpdateAndDestroy(labels, { PARTS: "1" });
});

test(
  "parts may be each other's parents, and have a child that depends on the group",
  beforeRelease,
  async () => {
    const program: RunOptions["program"] = ({ Topic, settings, ...etcd }) => {
      const { region, adminCidrs, artifacts = {} } = settings;
      const network = new etcd.Network("etcd", { region });
      const [parent, deletionProtection] = [network, false];
      const parts = {
        network,
        authority: new etcd.TlsAuthority("etcd"),
        bucket: new etcd.BackupBucket("etcd", { region, deletionProtection }, { parent }),
        balancer: new etcd.LoadBalancer("etcd", {
          vpcId: network.vpcId,
          subnetIds: network.subnetIds,
        }),
      };
      const own = { adminCidrs, artifacts, size: 1, deletionProtection };
      const group = new etcd.EtcdNodeGroup("etcd", { ...parts, ...own }, { parent });
      new Topic("own-both", { name: "both" }, { parent: parts.bucket, dependsOn: [group] });
      return {};
    };
    empty();
    assert.deepEqual(listOwn(await succeed({}, { program })), ["create own-both"]);
  },
);

test(
  "a refused destroy deletes only the children that depend on the cluster",
  beforeRelease,
  async () => {
    empty();
    await succeed({ deletionProtection: true }, { program });
    const refused = await run({}, { ...destroy, args: ["--continue-on-error"] });
    assert.match(refused.said, /cannot be deleted\s+because it is protected/);
    const mayGo = /^(unrelated|own-cluster-(dependent|both|inner))$/;
    const others = refused.operations.filter(({ name }) => !mayGo.test(name));
    assert.deepEqual([refused.failed, others], [true, []]);
  },
);

test("a failed child stops the run before it deletes anything", beforeRelease, async () => {
  const { failed, said, operations } = await run(
    { adminCidrs: ["203.0.113.0/24"] },
    { program, failAt: "own-cluster-child", args: ["--continue-on-error"] },
  );
  assert.match(said, /this run stops before it deletes anything/);
  const deleted = operations.filter(({ kind, name }) => kind === "delete" && /-ssh-/.test(name));
  assert.deepEqual([failed, deleted], [true, []]);
});

for (const WAY of ["promise", "output", "input", "component", "enclosing", "ourName"]) {
  test(`a child may depend on its component by way of: ${WAY}`, beforeRelease, async () => {
    const program: RunOptions["program"] = ({ pulumi, Topic, Subnet, settings, ...etcd }) => {
      const outer = new pulumi.ComponentResource("test:index:Outer", "outer");
      const { WAY = "" } = process.env;
      const parent =
        WAY === "ourName"
          ? new etcd.Network("etcd", { region: settings.region })
          : new etcd.EtcdCluster("etcd", settings, { parent: outer });
      const add = (opts: sdk.CustomResourceOptions, name: sdk.Input<string> = "own") =>
        new Topic("etcd-own", { name }, { parent, ...opts });
      const both = { parent, dependsOn: [parent] };
      const ways: Record<string, () => sdk.Resource> = {
        promise: () => add({ dependsOn: Promise.resolve([parent]) }),
        output: () => add({ dependsOn: parent.vpcId.apply(() => [parent]) }),
        input: () => add({}, parent.urn),
        component: () =>
          add({ parent: new pulumi.ComponentResource("test:index:App", "app", {}, both) }),
        enclosing: () => add({ dependsOn: [outer] }),
        // By its type and name, this subnet could be one of the network's own.
        ourName: () => new Subnet("etcd-own", { vpcId: parent.vpcId }, both),
      };
      ways[WAY]?.();
      return {};
    };
    empty();
    await succeed({}, { program, env: { WAY } });
    assert.ok([...stack.world.resources.values()].some(({ name }) => name === "etcd-own"));
  });
}
