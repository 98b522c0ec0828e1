/** A cluster from the five components, each of which the program can use for more. */

import { Config } from "@pulumi/pulumi";
import { BackupBucket, EtcdNodeGroup, LoadBalancer, Network, TlsAuthority } from "etcd-cluster";

const config = new Config();
// Each part's name is the cluster's too, unless `clusterName` is given.
const name = "parts";
const deletionProtection = config.getBoolean("deletionProtection") ?? true;

const network = new Network(name, { zones: config.getObject("zones") });
const authority = new TlsAuthority(name, { clientCertificates: { app: {} } });
const bucket = new BackupBucket(name, { deletionProtection });
const balancer = new LoadBalancer(name, { vpcId: network.vpcId, subnetIds: network.subnetIds });
const etcd = new EtcdNodeGroup(name, {
  network,
  authority,
  bucket,
  balancer,
  adminCidrs: config.requireObject("adminCidrs"),
  artifacts: config.getObject("artifacts"),
  size: config.getNumber("size"),
  volumeSizeGiB: config.getNumber("volumeSizeGiB"),
  instanceType: "t3.small",
  backendQuotaGiB: 1,
  deletionProtection,
});

export const { clientEndpoints, members } = etcd;
export const app = etcd.clientConnections["app"];
