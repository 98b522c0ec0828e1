/** The smallest program that creates a cluster. */

import { Config } from "@pulumi/pulumi";
import { EtcdCluster } from "etcd-cluster";

export const { clientEndpoints, health } = new EtcdCluster("minimal", {
  region: new Config("aws").require("region"),
  adminCidrs: new Config().requireObject("adminCidrs"),
  artifacts: new Config().getObject("artifacts"),
  instanceType: "t3.small",
  backendQuotaGiB: 1,
  deletionProtection: new Config().getBoolean("deletionProtection") ?? true,
});
