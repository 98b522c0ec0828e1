/** One member with access control, into which files are moved. */

import { Config } from "@pulumi/pulumi";
import { EtcdCluster } from "etcd-cluster";

const config = new Config();

new EtcdCluster("moving", {
  region: new Config("aws").require("region"),
  adminCidrs: config.requireObject("adminCidrs"),
  artifacts: config.getObject("artifacts"),
  size: 1,
  instanceType: "t3.small",
  volumeSizeGiB: 10,
  deletionProtection: false,
  accessControl: { enabled: true, users: { app: [{ prefix: "/app/", access: "readwrite" }] } },
}).issueClientCertificate("app");
