/** A cluster without a bastion: the machine that runs Pulumi reaches the members itself. */

import { Config } from "@pulumi/pulumi";
import { EtcdCluster } from "etcd-cluster";

const config = new Config();
// With the one below, as many as the cluster accepts: every resource has to take them.
const moreTags = Object.fromEntries(Array.from({ length: 44 }, (_, index) => [`t${index}`, "x"]));
const cluster = new EtcdCluster("direct", {
  region: new Config("aws").require("region"),
  bastion: { create: false },
  // The lab connects the host to a VPC with this tag, from an address of this block.
  tags: { "lab:vpn": "true", ...moreTags },
  adminCidrs: ["198.18.0.0/16"],
  artifacts: config.getObject("artifacts"),
  size: 1,
  maxTxnOps: config.getNumber("maxTxnOps"),
  instanceType: "t3.small",
  deletionProtection: false,
});

export const { bastionHost, health, members } = cluster;
