/** Tests `protect`, `retainOnDelete` and `aliases` on the components, with the real engine. */

import assert from "node:assert/strict";
import { test } from "node:test";

import { getStateResources } from "../../../scripts/cli/stack/deployment.ts";
import type { RunOptions } from "../../support/engine/standInStack.ts";
import { beforeRelease } from "../../support/repetitions.ts";
import { destroy, ownStack, preview } from "./ownedStack.ts";

const { stack, run, succeed, refuse, findUrn, empty } = await ownStack(
  { size: 1, deletionProtection: false, clientCertificates: { app: {} } },
  { resourceOptions: { protect: true } },
);
const routine = { maxTxnOps: 256, revokedClientKeys: { app: 1 } };
const unprotect = () => stack.pulumi("state", "unprotect", "--all", "--yes");
const isProtected = /cannot be deleted\s+because it is protected/;
const listData = () =>
  [...stack.world.resources].flatMap(([id, { type }]) =>
    /:(Volume|Bucket|Key)$/.test(type) ? id : [],
  );

test("protect lets a roll and a revocation pass, and refuses destroy", async () => {
  await succeed(routine);
  assert.equal(stack.world.applied.get("m1")?.certificates.revoked.length, 1);
  await refuse(isProtected, routine, destroy);
});

for (const [name, deletionProtection] of [
  ["protect", false],
  ["deletionProtection", true],
] as const) {
  const options = deletionProtection ? {} : beforeRelease;
  test(`with ${name} alone, no targeted destroy deletes data`, options, async () => {
    await succeed({ deletionProtection }, { resourceOptions: { protect: !deletionProtection } });
    for (const end of ["Bucket::etcd-backup", "Key::etcd-key", "Volume::etcd-m1"]) {
      const args = ["--target", await findUrn(`:${end}`)];
      await refuse(/not specified in --target/, {}, { ...destroy, args });
      await refuse(isProtected, {}, { ...destroy, args: [...args, "--target-dependents"] });
    }
    await refuse(isProtected, {}, destroy);
    await refuse(isProtected, {}, { ...destroy, args: ["--continue-on-error"] });
    const args = ["--replace", await findUrn(":Bucket::etcd-backup")];
    const resourceOptions = { protect: !deletionProtection };
    await refuse(/marked for protection/, { deletionProtection }, { args, resourceOptions });
  });
}

test("a stack whose every resource is protected gets out", beforeRelease, async () => {
  const state = await stack.exportState();
  for (const each of getStateResources(state)) {
    if (each.urn.includes(":EtcdCluster")) Object.assign(each, { protect: true });
  }
  await stack.importState(state);
  await refuse(isProtected, routine, preview);
  await unprotect();
  await succeed(routine);
  await refuse(isProtected, routine, destroy);
});

test("a user's own child, and a standalone part, stay protected", async () => {
  const program: RunOptions["program"] = ({ TlsAuthority, Topic, settings, options }) => {
    const { clientCertificates = {}, revokedClientKeys = {}, spot } = settings;
    const parent = new TlsAuthority("ca", { clientCertificates, revokedClientKeys }, options);
    if (!spot) new Topic("own", { name: "own" }, { parent });
    return parent;
  };
  empty();
  await succeed({}, { program });
  await succeed(routine, { program });
  await refuse(isProtected, { ...routine, spot: true }, { program });
  const args = ["--replace", await findUrn("PrivateKey::ca-client-ca")];
  await refuse(/#rotate-a-certificate-authority/, routine, { ...preview, program, args });
  await refuse(isProtected, {}, destroy);
  await succeed(routine, { program, resourceOptions: {} });
  await succeed({}, destroy);
});

test(
  "a cluster whose parent is a protected part rolls, and is protected",
  beforeRelease,
  async () => {
    const program: RunOptions["program"] = ({ TlsAuthority, EtcdCluster, settings, options }) =>
      new EtcdCluster("etcd", settings, { parent: new TlsAuthority("ca", {}, options) });
    empty();
    await succeed({}, { program });
    await succeed(routine, { program });
    await refuse(isProtected, {}, destroy);
  },
);

test("destroy.md's steps spare the stack's other protected resources", async () => {
  const program: RunOptions["program"] = ({ EtcdCluster, Topic, settings, options }) => {
    new Topic("own", { name: "own" }, { protect: true });
    return new EtcdCluster("etcd", settings, options);
  };
  const settings = { deletionProtection: true };
  await succeed(settings, { program, resourceOptions: {} });
  const [data, own] = [listData(), await findUrn("Topic::own")];
  await stack.pulumi("state", "unprotect", "--yes", await findUrn("-deletion-protection"));
  await succeed(settings, { ...destroy, program, args: ["--exclude-protected"] });
  const left = getStateResources(await stack.exportState()).map(({ urn }) => urn);
  assert.deepEqual(
    left.filter((urn) => urn === own || urn.includes(":EtcdCluster")),
    [own],
  );
  assert.deepEqual(listData(), data);
});

test("a user's own child may depend on its part", beforeRelease, async () => {
  const program: RunOptions["program"] = ({ TlsAuthority, Topic, options }) => {
    const parent = new TlsAuthority("ca", {}, options);
    const own = new Topic("own", { name: "own" }, { parent, dependsOn: [parent] });
    new Topic("inner", { name: "inner" }, { parent: own });
    return parent;
  };
  empty();
  await succeed({}, { program });
  await refuse(isProtected, {}, destroy);
});

test(
  "destroy --run-program passes once the protection is out of the state",
  beforeRelease,
  async () => {
    const [settings, options] = [{ deletionProtection: true }, { resourceOptions: {} }];
    await succeed(settings, options);
    const data = listData();
    await unprotect();
    await stack.pulumi("state", "delete", "--yes", await findUrn("-deletion-protection"));
    await succeed(settings, { ...options, ...destroy, args: ["--run-program"] });
    assert.deepEqual([listData(), stack.world.applied.size], [data, 0]);
  },
);

test("five protected parts revoke a key, and notice an older program or state", async () => {
  const program: RunOptions["program"] = ({ settings, options, ...etcd }) => {
    const { region, adminCidrs, artifacts = {}, revokedClientKeys = {}, spot } = settings;
    const network = new etcd.Network("etcd", { region }, options);
    const { vpcId, subnetIds } = network;
    const clients = { clientCertificates: { app: {} }, revokedClientKeys };
    const parts = {
      network,
      authority: new etcd.TlsAuthority("etcd", clients, options),
      bucket: new etcd.BackupBucket(
        "etcd",
        { region, tags: spot ? {} : { team: "a" } },
        spot ? {} : options,
      ),
      balancer: new etcd.LoadBalancer("etcd", { vpcId, subnetIds }, options),
    };
    return new etcd.EtcdNodeGroup("etcd", { ...parts, adminCidrs, artifacts, size: 1 }, options);
  };
  empty();
  await succeed({}, { program });
  const state = await stack.exportState();
  await succeed(routine, { program });
  await succeed(routine, { ...preview, program, args: ["--expect-no-changes"] });
  await refuse(
    /change:\n +~ bucket.protect: from true to unset\n +~ bucket.tags.team: from a to unset\n +Remedy/,
    { ...routine, spot: true },
    { ...preview, program, env: { ETCD_CLUSTER_RENEW_ONLY: "1" } },
  );
  await refuse(isProtected, {}, destroy);
  await stack.importState(state);
  await refuse(/lacks key 2 of this client/, routine, { program });
});

test("retainOnDelete keeps the data, and names what stays behind", async () => {
  const options = { resourceOptions: { retainOnDelete: true } };
  await succeed({ size: 3 }, options);
  const data = listData();
  const { said } = await succeed({ adminCidrs: ["203.0.113.0/24"] }, options);
  const warning = /Because of retainOnDelete.*/.exec(said)?.[0] ?? "";
  assert.deepEqual(warning.match(/\w+ \S+(?= \()/g)?.sort(), [
    "Group etcd-m2",
    "Group etcd-m3",
    "SecurityGroupIngressRule etcd-firewall-members-ssh-from-198-51-100-0-24",
  ]);
  await succeed({}, destroy);
  assert.deepEqual([listData(), data.length], [data, 5]);
});

test("a removed rule is named if, and only if, Pulumi retains it", beforeRelease, async () => {
  for (const [retainOnDelete, cidr, isRetained] of [
    [true, "203.0.113.0/24", false],
    [false, "192.0.2.0/24", true],
  ] as const) {
    const options = { resourceOptions: retainOnDelete ? { retainOnDelete } : {} };
    const { said, operations } = await succeed({ adminCidrs: [cidr] }, options);
    const isDeleted = operations.some(({ kind, name }) => kind === "delete" && /-ssh-/.test(name));
    assert.deepEqual([!isDeleted, said.includes("these stay in AWS")], [isRetained, isRetained]);
  }
});

test("retainOnDelete warns of what a failed run has created", beforeRelease, async () => {
  const options = { resourceOptions: { retainOnDelete: true } };
  await succeed({}, options);
  assert.ok((await run({ size: 3 }, { ...options, failAt: "etcd-resize" })).failed);
  const { said } = await succeed({}, { ...options, command: ["up", "--yes"] });
  assert.match(said, /An unfinished run has changed size\. Because of retainOnDelete/);
  assert.match(said, /Group +etcd-m2 +delete\[retain\]/);
  assert.doesNotMatch((await succeed({}, options)).said, /Because of retainOnDelete/);
});

test("a half-done rename is undone by the reverse alias", beforeRelease, async () => {
  const program: RunOptions["program"] = ({ EtcdCluster, settings }) =>
    new EtcdCluster("main", settings, { aliases: [{ name: "etcd" }] });
  const back = { resourceOptions: { aliases: [{ name: "main" }] } };
  const pinned = { clusterName: "etcd", size: 3, maxTxnOps: 256 };
  await succeed({ size: 3 });
  const data = listData();
  await refuse(/state\.md#rename-the-component/, { size: 3 }, { program });
  assert.deepEqual((await succeed({ size: 3 }, back)).operations, []);
  assert.ok((await run(pinned, { program, failAt: "main-m2-converge" })).failed);
  await succeed(pinned, back);
  assert.deepEqual((await succeed(pinned, { program })).operations, []);
  assert.deepEqual(listData(), data);
});
