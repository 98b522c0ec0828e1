/** A cluster with an admin and a viewer, and a role with each of its two policies. */

import * as aws from "@pulumi/aws";
import { Config } from "@pulumi/pulumi";
import { EtcdCluster } from "etcd-cluster";

const config = new Config();
export const region = new Config("aws").require("region");
const cluster = new EtcdCluster("shop", {
  region,
  adminCidrs: config.requireObject("adminCidrs"),
  artifacts: config.getObject("artifacts"),
  instanceType: "t3.small",
  volumeSizeGiB: 10,
  deletionProtection: false,
  accessControl: { enabled: true },
  operators: {
    ada: { role: "admin", sshPublicKey: config.require("ada") },
    vic: { role: "viewer", sshPublicKey: config.require("vic") },
  },
});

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
