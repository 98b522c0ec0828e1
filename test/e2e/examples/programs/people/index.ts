/** A cluster, a machine of the user's own, and a role with each of the cluster's two policies. */

import * as aws from "@pulumi/aws";
import { Config } from "@pulumi/pulumi";
import { EtcdCluster, type EtcdClusterArgs } from "etcd-cluster";

const config = new Config();
const settings = config.getObject<Partial<EtcdClusterArgs>>("settings");
export const region = new Config("aws").require("region");
const cluster = new EtcdCluster("shop", {
  region,
  adminCidrs: config.requireObject("adminCidrs"),
  artifacts: config.getObject("artifacts"),
  instanceType: "t3.small",
  volumeSizeGiB: 10,
  deletionProtection: false,
  accessControl: { enabled: true, users: { app: [{ prefix: "/app/", access: "readwrite" }] } },
  clientCertificates: { app: {}, batch: { leafOnly: true } },
  ...settings,
});
export const { members, bastionHost, bastionHostKey, memberHostKeys, keyName } = cluster;
export const { clientConnections } = cluster;

const image = aws.ec2.getAmiOutput({
  mostRecent: true,
  // Debian's account.
  owners: ["136693071363"],
  filters: [{ name: "name", values: ["debian-13-amd64-*"] }],
});
export const appMachine = new aws.ec2.Instance("app", {
  ami: image.id,
  instanceType: "t3.nano",
  keyName,
  // The machine is also the jump host for the day on which the bastion's zone is down.
  subnetId: Object.values(cluster.privateSubnetIds)[1] ?? "",
  vpcSecurityGroupIds: [cluster.clientSecurityGroup, cluster.bastionSecurityGroup],
}).id;

const assumeRolePolicy = aws.getCallerIdentityOutput().accountId.apply((account) => {
  const Principal = { AWS: `arn:aws:iam::${account}:root` };
  const Statement = [{ Effect: "Allow", Principal, Action: "sts:AssumeRole" }];
  return JSON.stringify({ Version: "2012-10-17", Statement });
});

const policies = { viewer: cluster.viewerPolicy, operator: cluster.operatorPolicy };
export const roles = Object.fromEntries(
  Object.entries(policies).map(([name, policy]) => {
    const role = new aws.iam.Role(name, { name: `people-${name}`, assumeRolePolicy });
    new aws.iam.RolePolicy(name, { name, role: role.name, policy });
    return [name, role.arn];
  }),
);
