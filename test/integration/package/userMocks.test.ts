/** Runs the components as a user's unit test does: in a plain process, under mocks that echo. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { execa } from "execa";

import { repositoryRoot } from "../../../lab/toolchain/engine.ts";

/** Returns the lines that a program prints, and one for each unhandled rejection. */
async function runWithMocks(mocks: string, program: string): Promise<string[]> {
  const input = `
    import * as pulumi from "@pulumi/pulumi";
    import * as etcd from "etcd-cluster";

    process.on("unhandledRejection", (error) => console.log("rejected:", error.stack));
    const echo = {
      newResource: ({ name, inputs }) => ({ id: name + "_id", state: inputs }),
      call: ({ inputs }) => inputs,
    };
    await pulumi.runtime.setMocks(${mocks});
    const print = (...values) => pulumi.all(values).apply((all) => console.log(all.join(" ")));
    const adminCidrs = ["203.0.113.0/24"];
    ${program}`;
  const flags = [
    "--conditions=etcd-cluster-source",
    "--input-type=module",
    "--stack-trace-limit=1",
  ];
  const { stdout, stderr } = await execa(process.execPath, flags, {
    cwd: repositoryRoot,
    env: { AWS_REGION: "eu-central-1" },
    input,
    lines: true,
    reject: false,
  });
  return stdout.length > 0 ? stdout : stderr;
}

const refusal =
  "rejected: etcd-cluster needs values that these mocks do not return. Import withEtcdMocks " +
  'from "etcd-cluster", and call pulumi.runtime.setMocks(withEtcdMocks(yourMocks)).';

const simpleParts = `
  const network = new etcd.Network("shop");
  const { vpcId, subnetIds } = network;
  const balancer = new etcd.LoadBalancer("shop", { vpcId, subnetIds });
  const authority = new etcd.TlsAuthority("shop", { clientCertificates: { app: {} } });`;

const clusters = {
  "a cluster": `
    const cluster = new etcd.EtcdCluster("shop", { region: "eu-central-1", adminCidrs });`,
  "the five parts": `${simpleParts}
    const bucket = new etcd.BackupBucket("shop");
    const parts = { network, bucket, balancer, authority };
    const cluster = new etcd.EtcdNodeGroup("shop", { ...parts, adminCidrs });`,
};

for (const [name, cluster] of Object.entries(clusters)) {
  const program = `${cluster}
    print(cluster.connection.endpoints[2], cluster.health[2].name);`;

  void test(`echoing mocks get one message from ${name}`, async () => {
    assert.deepEqual(await runWithMocks("echo", program), [refusal]);
  });

  void test(`withEtcdMocks builds ${name}`, async () => {
    assert.deepEqual(await runWithMocks("etcd.withEtcdMocks(echo)", program), [
      "https://10.42.0.13:2379 m3",
    ]);
  });
}

void test("withEtcdMocks builds a cluster that has revoked a key", async () => {
  const program = `
    const clients = { clientCertificates: { app: {} }, revokedClientKeys: { app: 1 } };
    print(new etcd.EtcdCluster("shop", { region: "eu-central-1", adminCidrs, ...clients }).health.length);`;
  assert.deepEqual(await runWithMocks("etcd.withEtcdMocks(echo)", program), ["3"]);
});

void test("echoing mocks get one message from a bucket", async () => {
  assert.deepEqual(await runWithMocks("echo", 'new etcd.BackupBucket("shop");'), [refusal]);
});

void test("echoing mocks build a network, a load balancer and an authority", async () => {
  const program = `${simpleParts}
    print(vpcId, pulumi.all([balancer.endpoint, authority.certificates]).length);`;
  assert.deepEqual(await runWithMocks("echo", program), ["shop_id 2"]);
});

void test("withEtcdMocks keeps the user's values, and knows a provider's region", async () => {
  const mocks = `etcd.withEtcdMocks({
    newResource: async ({ name, inputs, custom }) =>
      ({ id: name, state: custom ? { ...inputs, publicIp: "192.0.2.1" } : {} }),
    call: ({ token }) => token.endsWith("getCallerIdentity") ? { accountId: "999999999999" } : {},
  })`;
  const program = `
    const { Provider } = await import("@pulumi/aws/provider.js");
    const region = "us-west-2";
    const providers = [new Provider("west", { region })];
    const args = { region, adminCidrs, size: 1, clientCertificates: { app: {} } };
    const cluster = new etcd.EtcdCluster("shop", args, { providers });
    print(cluster.bastionHost, cluster.backupBucket, cluster.health.length);`;
  assert.deepEqual(await runWithMocks(mocks, program), ["192.0.2.1 shop-999999999999-us-west-2 1"]);
});

test("withEtcdMocks gives the outputs for other resources", async () => {
  const program = `
    const own = new etcd.EtcdCluster("shop", { adminCidrs });
    const zone = "eu-central-1b";
    print(
      own.memberSecurityGroup, own.loadBalancerSecurityGroup, own.loadBalancerDnsName,
      own.loadBalancerZoneId, own.hostedZoneId, own.kmsKeyArn.apply((arn) => arn.split("/")[0]),
      own.publicSubnetIds[zone], own.privateRouteTableIds[zone],
      own.backupBucketArn.apply((arn) => arn.split(":::")[0]),
    );`;
  assert.deepEqual(await runWithMocks("etcd.withEtcdMocks(echo)", program), [
    "shop-firewall-members_id shop-firewall-balancer_id balancer.example.com Z1 Z0 " +
      "arn:aws:kms:eu-central-1:123456789012:key shop-network-public-b_id shop-network-private-b_id arn:aws:s3",
  ]);
});

test("under mocks, lists of subnets are taken in their order, and absent outputs are empty", async () => {
  const program = `
    const privateSubnetIds = pulumi.output(["first_id", "second_id"]);
    const cluster = new etcd.EtcdCluster("shop", {
      adminCidrs, size: 1, zones: ["eu-central-1a", "eu-central-1b"],
      existingNetwork: { vpcId: pulumi.output("vpc_id"), privateSubnetIds },
      bastion: { create: false }, loadBalancer: false, hostedZone: "none",
    });
    print(pulumi.jsonStringify([
      cluster.privateSubnetIds, cluster.publicSubnetIds, cluster.privateRouteTableIds,
      cluster.loadBalancerDnsName, cluster.loadBalancerZoneId, cluster.hostedZoneId,
      cluster.loadBalancerSecurityGroup, cluster.backupBucketArn,
    ]));`;
  const [line = ""] = await runWithMocks("etcd.withEtcdMocks(echo)", program);
  assert.deepEqual(JSON.parse(line), [
    { "eu-central-1a": "first_id", "eu-central-1b": "second_id" },
    {},
    {},
    "",
    "",
    "",
    "shop-firewall-balancer_id",
    "arn:aws:s3:::shop-backup",
  ]);
});
