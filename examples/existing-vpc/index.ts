/** A cluster among other resources: it takes their outputs, and they take its outputs. */

import * as aws from "@pulumi/aws";
import * as pulumi from "@pulumi/pulumi";
import { EtcdCluster } from "etcd-cluster";
import { diskKey } from "./diskKey";
import { OurNetwork } from "./network";

const config = new pulumi.Config();
const region = new pulumi.Config("aws").require("region");
const zones = ["a", "b", "c"].map((letter) => region + letter);
const deletionProtection = config.getBoolean("deletionProtection") ?? true;

const network = new OurNetwork("ours", zones);
const { vpcId, privateSubnetIds, publicSubnetIds } = network;
const dnsZone = new aws.route53.Zone("corp", { name: "corp.example", vpcs: [{ vpcId }] });
// The volumes and backups that `pulumi destroy` keeps cannot be read without their key.
const key = diskKey("disks", { retainOnDelete: deletionProtection });
const onCall = new aws.sns.Topic("on-call");
const services = ["autoscaling", "cloudwatch", "ec2", "kms", "s3", "ssm"];
const boundary = new aws.iam.Policy("boundary", {
  policy: JSON.stringify({
    Version: "2012-10-17",
    Statement: [{ Effect: "Allow", Action: services.map((name) => `${name}:*`), Resource: "*" }],
  }),
});
const appGroup = new aws.ec2.SecurityGroup("app", {
  vpcId,
  egress: [{ protocol: "-1", fromPort: 0, toPort: 0, cidrBlocks: ["0.0.0.0/0"] }],
});

const cluster = new EtcdCluster("shared", {
  zones,
  existingNetwork: { vpcId, privateSubnetIds, publicSubnetIds },
  hostedZone: dnsZone.zoneId,
  domain: pulumi.interpolate`etcd.${dnsZone.name}`,
  permissionsBoundary: boundary.arn,
  kmsKeyArn: key.arn,
  monitoring: { topicArn: onCall.arn, scrapeCidrs: [network.cidrBlock] },
  machines: { bootScript: pulumi.interpolate`echo 'Alarms go to ${onCall.arn}' > /etc/motd` },
  tags: { team: "platform" },
  adminCidrs: config.requireObject<string[]>("adminCidrs"),
  artifacts: config.getObject("artifacts"),
  instanceType: "t3.small",
  backendQuotaGiB: 1,
  deletionProtection,
});

// Admit the application's machines, directly and through the load balancer.
const groups = {
  members: cluster.memberSecurityGroup,
  balancer: cluster.loadBalancerSecurityGroup,
};
for (const [name, securityGroupId] of Object.entries(groups)) {
  new aws.vpc.SecurityGroupIngressRule(`etcd-${name}-from-app`, {
    securityGroupId,
    referencedSecurityGroupId: appGroup.id,
    ipProtocol: "tcp",
    fromPort: 2379,
    toPort: 2379,
  });
}

export { vpcId };
export const keyArn = key.arn;
export const onCallArn = onCall.arn;
export const appSecurityGroup = appGroup.id;
export const { alarmTopicArn, clientEndpoints, loadBalancerEndpoint, members, health } = cluster;
