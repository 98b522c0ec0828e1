/** Two clusters and an address of the user's own. Nothing is exported: the operator's command has to find each cluster in the state. */

import * as aws from "@pulumi/aws";
import { Config } from "@pulumi/pulumi";
import { EtcdCluster, type EtcdClusterArgs } from "etcd-cluster";

const config = new Config();
const args: EtcdClusterArgs = {
  region: new Config("aws").require("region"),
  adminCidrs: config.requireObject("adminCidrs"),
  artifacts: config.getObject("artifacts"),
  instanceType: "t3.small",
  volumeSizeGiB: 10,
  deletionProtection: false,
};

new aws.ec2.Eip("company-bastion", { domain: "vpc" });

new EtcdCluster("shop", {
  ...args,
  accessControl: { enabled: true, users: { app: [{ prefix: "/app/", access: "readwrite" }] } },
}).issueClientCertificate("app");

new EtcdCluster("solo", { ...args, size: 1, vpcCidr: "10.43.0.0/16" });
