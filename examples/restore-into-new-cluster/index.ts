/** One program for two stacks: the original cluster, and the one that is restored from it. */

import { Config } from "@pulumi/pulumi";
import { EtcdCluster } from "etcd-cluster";

const config = new Config();

// The same program for both: what differs is in the stacks' files. They may be in different accounts and regions.
const cluster = new EtcdCluster("etcd", {
  region: new Config("aws").require("region"),
  adminCidrs: config.requireObject("adminCidrs"),
  artifacts: config.getObject("artifacts"),
  clusterName: config.require("clusterName"),
  size: config.requireNumber("size"),
  vpcCidr: config.require("vpcCidr"),
  backup: { secondRegion: config.get("secondRegion"), copyTo: config.getObject("copyTo") },
  instanceType: "t3.small",
  backendQuotaGiB: 1,
  deletionProtection: config.getBoolean("deletionProtection") ?? true,
});

export const { clientEndpoints, backupBucket, backupCopy, health } = cluster;
