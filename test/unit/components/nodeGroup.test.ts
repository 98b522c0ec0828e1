/** Tests a node group without a load balancer, its outputs, and the default of `region`. */

import * as pulumi from "@pulumi/pulumi";

import * as etcd from "../../../components/index.ts";
import { answers, outputs } from "../../support/awsMocks.ts";
import { record, resolve } from "../../support/recordingMocks.ts";

const region = "eu-central-1";
const adminCidrs = ["198.51.100.0/24"];
const run = <T>(build: () => T) => record(build, outputs, answers);

function compose(args: Partial<etcd.EtcdNodeGroupArgs>): etcd.EtcdNodeGroup {
  return new etcd.EtcdNodeGroup("etcd", {
    network: new etcd.Network("etcd", { region }),
    authority: args.authority ?? new etcd.TlsAuthority("etcd", {}),
    bucket: new etcd.BackupBucket("etcd", { region }),
    adminCidrs,
    ...args,
  });
}

test("without a load balancer, a node group has no security group or rule for one", async () => {
  const { result, resources } = await run(() =>
    compose({ loadBalancer: false, clientCidrs: ["192.0.2.0/24"] }),
  );
  expect(resources.filter(({ name }) => name.includes("balancer"))).toEqual([]);
  const { memberSecurityGroup, loadBalancerZoneId, privateRouteTableIds } = result;
  const { value } = await resolve(
    pulumi.all([memberSecurityGroup, loadBalancerZoneId, privateRouteTableIds[`${region}a`]]),
  );
  expect(value).toEqual(["etcd-firewall-members-id", "", "etcd-private-a-id"]);
});

test("a node group's members learn the keepDays of its bucket", async () => {
  const recording = await run(() =>
    compose({
      loadBalancer: false,
      bucket: new etcd.BackupBucket("own", { clusterName: "etcd", keepDays: 90, region }),
    }),
  );
  const { inputs } = recording.find("aws:s3/bucketObjectv2:BucketObjectv2", "etcd-m1-wanted");
  expect(inputs["metadata"]).toEqual({ "keep-days": "90" });
});

test("a node group has every output of a cluster that no other part gives", async () => {
  const { result: cluster } = await run(() => new etcd.EtcdCluster("etcd", { region, adminCidrs }));
  const { result: group } = await run(() => compose({ loadBalancer: false }));
  expect(
    Object.keys(cluster)
      .filter((name) => !(name in group))
      .sort(),
  ).toEqual([
    "backupBucket",
    "backupBucketArn",
    "backupCopy",
    "caCertificate",
    "kmsKeyArn",
    "loadBalancerDnsName",
    "loadBalancerEndpoint",
    "loadBalancerSecurityGroup",
    "privateSubnetIds",
    "publicSubnetIds",
    "vpcId",
  ]);
});

const place = { vpcId: "vpc-01234567", subnetIds: ["subnet-01234567"] };

test.each<[string, () => Partial<etcd.EtcdNodeGroupArgs>]>([
  ["or set `loadBalancer: false`", () => ({})],
  [
    "balancer: it contradicts `loadBalancer: false`",
    () => ({ loadBalancer: false, balancer: new etcd.LoadBalancer("etcd", place) }),
  ],
  [
    'add `clusterName: "etcd"` to the arguments of the authority',
    () => ({ loadBalancer: false, authority: new etcd.TlsAuthority("ca", {}) }),
  ],
])("a node group is refused with: %s", async (message, buildArgs) => {
  await run(() => {
    expect(() => compose(buildArgs())).toThrow(message);
  });
});

describe("a cluster without a region", () => {
  afterEach(() => jest.restoreAllMocks());

  test("takes that of the default provider", async () => {
    jest.replaceProperty(process, "env", { AWS_REGION: region });
    const { result } = await run(() => new etcd.EtcdCluster("etcd", { adminCidrs }));
    expect(Object.keys(result.privateSubnetIds)).toEqual([
      "eu-central-1a",
      "eu-central-1b",
      "eu-central-1c",
    ]);
  });

  test("is refused if that is not known", async () => {
    jest.replaceProperty(process, "env", {});
    await run(() => {
      expect(() => new etcd.EtcdCluster("etcd", { adminCidrs })).toThrow(
        /\(1 problem\).*region is nothing: it is known beforehand only for the default AWS provider/s,
      );
    });
  });
});
