/** Tests what a preview says about settings, unknown and secret inputs, and `--replace`. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";

import type { RunOptions } from "../../support/engine/standInStack.ts";
import { beforeRelease } from "../../support/repetitions.ts";
import { ownStack, preview } from "./ownedStack.ts";

const { stack, succeed, refuse, empty } = await ownStack({
  existingNetwork: {
    vpcId: "vpc-0123456789abcdef0",
    subnets: ["a", "b", "c"].map((letter) => ({
      zone: `eu-central-1${letter}`,
      privateSubnetId: `subnet-0123456789abcdef${letter}`,
    })),
  },
  clientCertificates: { app: {} },
});

function listReplaced(said: string): string[] {
  return [...said.matchAll(/^ \+- +((?:aws|pulumi):\S+ \S+)/gm)].map(([, what = ""]) => what);
}

test("the first line tells a restart from new machines", beforeRelease, async () => {
  for (const [settings, summary] of [
    [
      { maxTxnOps: 256 },
      /^ +Members restart on their machines.*\n +~ maxTxnOps: from 128 to 256$/m,
    ],
    [{ instanceType: "m7i.xlarge" }, /^ +Members get new machines.*\n +~ instanceType: from /m],
  ] as const) {
    const { said } = await succeed(settings, preview);
    assert.match(said.split("Diagnostics:")[1] ?? "", summary);
    assert.match(said, /^ \+- +command:remote:Command etcd-m1-converge /m);
  }
  const same = await succeed({}, { ...preview, args: ["--expect-no-changes"] });
  assert.doesNotMatch(same.said, /Clients keep|Members /);
});

test("a new client changes nothing in what another client's connection is delivered to", async () => {
  const program: RunOptions["program"] = ({ EtcdCluster, Topic, pulumi, settings }) => {
    const { clientConnections } = new EtcdCluster("etcd", settings);
    return Object.keys(settings.clientCertificates ?? {}).map(
      (name) => new Topic(`of-${name}`, { policy: pulumi.jsonStringify(clientConnections[name]) }),
    );
  };
  await succeed({}, { program });
  const settings = { clientCertificates: { app: {}, search: {} } };
  const { said } = await succeed(settings, { ...preview, program });
  assert.deepEqual([...new Set(said.match(/of-\w+ \w+/g))], ["of-search create"]);
  assert.match(said, /Clients keep their connections.*\n +\+ client search: certificate issued\n/);
});

test("the message shows no secret of the stack's config", async (t) => {
  await succeed({ tags: { owner: "first-secret" } });
  await stack.pulumi("config", "set", "--secret", "owner", "second-secret");
  t.after(() => stack.pulumi("config", "rm", "owner"));
  const { said } = await succeed({ tags: { owner: "second-secret" } }, preview);
  assert.match(said, /~ tags.owner: secret value\n/);
});

const programs: Record<string, NonNullable<RunOptions["program"]>> = {
  "a new subnet": ({ EtcdCluster, Subnet, settings }) => {
    const { id } = new Subnet("new", { vpcId: "vpc-0123456789abcdef0" });
    settings.existingNetwork?.subnets.push({ zone: "eu-central-1d", privateSubnetId: id });
    return new EtcdCluster("etcd", settings);
  },
  "ids that are unknown": ({ EtcdCluster, Topic, settings }) => {
    const { arn } = new Topic("new", { name: "new" });
    const { vpcId = "", subnets = [] } = settings.existingNetwork ?? {};
    const existingNetwork = {
      vpcId: arn.apply(() => vpcId as string),
      subnets: subnets.map(({ zone, privateSubnetId: id }) => ({
        zone,
        privateSubnetId: arn.apply(() => id as string),
      })),
    };
    return new EtcdCluster("etcd", { ...settings, existingNetwork });
  },
  "an id that becomes secret": ({ EtcdCluster, pulumi, settings }) => {
    const { vpcId = "", subnets = [] } = settings.existingNetwork ?? {};
    const existingNetwork = { vpcId: pulumi.secret(vpcId), subnets };
    return new EtcdCluster("etcd", { ...settings, existingNetwork });
  },
};

for (const [name, program] of Object.entries(programs)) {
  const options = name === "ids that are unknown" ? {} : beforeRelease;
  test(`with ${name}, nothing is replaced, and the saved plan holds`, options, async () => {
    const [plan, env] = [join(stack.folder, "plan.json"), { PULUMI_EXPERIMENTAL: "true" }];
    const { said } = await succeed({}, { ...preview, program, env, args: ["--save-plan", plan] });
    assert.deepEqual(listReplaced(said), []);
    const { operations } = await succeed({}, { program, env, args: ["--plan", plan] });
    assert.deepEqual(
      operations.filter(({ kind, type }) => kind === "delete" && type.startsWith("aws:")),
      [],
    );
  });
}

test("with an unknown default tag, nothing is replaced", beforeRelease, async () => {
  const program: RunOptions["program"] = ({ EtcdCluster, Provider, Topic, settings }) => {
    const { arn } = new Topic(process.env["TOPIC"] ?? "old", {});
    const provider = new Provider("own", {
      region: "eu-central-1",
      defaultTags: { tags: { arn } },
    });
    return new EtcdCluster("etcd", settings, { provider });
  };
  empty();
  await succeed({}, { program });
  const { said } = await succeed({}, { ...preview, program, env: { TOPIC: "new" } });
  assert.deepEqual(listReplaced(said), []);
});

test("with unknown ids in standalone parts, nothing is replaced", beforeRelease, async () => {
  const program: RunOptions["program"] = ({ Topic, settings, ...etcd }) => {
    const { region, adminCidrs, artifacts = {}, bastion = {} } = settings;
    const { arn } = new Topic(process.env["TOPIC"] ?? "old", {});
    const { vpcId: id = "", subnets = [] } = settings.existingNetwork ?? {};
    const existingNetwork = { vpcId: arn.apply(() => id as string), subnets };
    const network = new etcd.Network("etcd", { region, existingNetwork });
    const { vpcId, subnetIds } = network;
    const kmsKeyArn = arn.apply(
      () => "arn:aws:kms:eu-central-1:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab",
    );
    const parts = {
      network,
      authority: new etcd.TlsAuthority("etcd", {}),
      bucket: new etcd.BackupBucket("etcd", { region, kmsKeyArn }),
      balancer: new etcd.LoadBalancer("etcd", { vpcId, subnetIds }),
    };
    return new etcd.EtcdNodeGroup("etcd", { ...parts, adminCidrs, artifacts, bastion, size: 1 });
  };
  empty();
  await succeed({}, { program });
  const { said } = await succeed({}, { ...preview, program, env: { TOPIC: "new" } });
  assert.deepEqual(listReplaced(said), []);
  assert.match(said, /kmsKeyArn is not known yet/);
});

test("--replace of a key is refused, or says what it does not do", async () => {
  const replace = (...names: string[]) => ({
    ...preview,
    args: names.flatMap((name) => ["--replace", `**:PrivateKey::etcd-${name}`]),
  });
  const { said } = await succeed({}, replace("tls-consumer-app", "tls-m1-peer"));
  assert.match(said, /consumer-app: .* the old key stays valid.* revokedClientKeys/);
  assert.match(said, /m1-peer: .* the old key stays valid.* certificateAuthorities/);
  await refuse(
    /\(4 problems\).*#rotate-a-certificate-authority.*#rotate-the-roots.*#replace-the-ssh-keys/s,
    {},
    replace("tls-client-ca", "tls-peer-root", "operator", "m1-ssh-host"),
  );
});

test("--replace cannot undo the revocation of a CA", async () => {
  for (const certificateAuthorities of ["1+2", "2+1", "2"])
    await succeed({ certificateAuthorities });
  for (const name of [
    "SelfSignedCert::etcd-tls-client-root",
    "LocallySignedCert::etcd-tls-client-ca",
  ]) {
    await refuse(
      /etcd-tls-client-ca: .* would accept its clients again/,
      { certificateAuthorities: "2" },
      { ...preview, args: ["--replace", `**:${name}`] },
    );
  }
});

test("two clusters with one name are refused in the first preview", async () => {
  const program: RunOptions["program"] = ({ EtcdCluster, settings }) => {
    new EtcdCluster("other", { ...settings, clusterName: "etcd" });
    return new EtcdCluster("etcd", settings);
  };
  empty();
  await refuse(/two clusters of this program have that name/, {}, { ...preview, program });
});
