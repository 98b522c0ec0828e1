/** A cluster and nothing else, so that the printed policies cover the whole program. */

import { Config } from "@pulumi/pulumi";
import { EtcdCluster } from "etcd-cluster";

const config = new Config();
export const { members } = new EtcdCluster("shop-eu", {
  region: new Config("aws").require("region"),
  adminCidrs: config.requireObject("adminCidrs"),
  artifacts: config.getObject("artifacts"),
  instanceType: "t3.small",
  volumeSizeGiB: 10,
  deletionProtection: false,
  recovery: { volumeLossSeconds: 30 },
  size: config.getNumber("size") ?? 1,
  maxTxnOps: config.getNumber("maxTxnOps") ?? 128,
});
