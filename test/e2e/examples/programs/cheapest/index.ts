/** The cheapest cluster of three in docs/costs.md: no load balancer, no alarms, no metrics. */

import { Config } from "@pulumi/pulumi";
import { EtcdCluster } from "etcd-cluster";

const config = new Config();
const cluster = new EtcdCluster("cheap", {
  region: new Config("aws").require("region"),
  adminCidrs: ["198.18.0.0/15"],
  artifacts: config.getObject("artifacts"),
  instanceType: "t3.micro",
  bastionInstanceType: "t3.nano",
  backendQuotaGiB: 0.5,
  volumeSizeGiB: 8,
  loadBalancer: false,
  monitoring: { enabled: false },
  deletionProtection: false,
});

export const { loadBalancerEndpoint } = cluster;
